# shellcheck shell=bash
# make_users DIRECTORY: adds alice and bob, with homes below DIRECTORY/home. The caller must have a mount namespace of its own.
make_users() {
	local user uid=61000
	cp /etc/passwd /etc/group "$1"
	install -d -m 755 "$1/home"
	for user in alice bob; do
		sed -i "/^$user:/d" "$1/passwd" "$1/group"
		echo "$user:x:$((++uid)):$uid::$1/home/$user:/bin/sh" >>"$1/passwd"
		echo "$user:x:$uid:" >>"$1/group"
		install -d -m 700 -o $uid -g $uid "$1/home/$user"
	done
	mount --bind "$1/passwd" /etc/passwd && mount --bind "$1/group" /etc/group
}
