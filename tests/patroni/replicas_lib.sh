# Three replicas of examples/postgres, db-0 to db-2, with real Patroni and PostgreSQL and one node for their keys. They run
# in the files of debian.tar without a container runtime, so a test starts in seconds. Source it first, with CLUSTERD,
# CLUSTERCTL and images set. PATRONI may name a directory with another version of the package `patroni`.
#
#	new_database               starts all three on empty volumes, from the files in $recipe
#	boot N..., crash N...      a replica that ends by itself starts again
#	sql N SQL, commits N, primary, health N, in_replica N COMMAND...
#	cut_replicas N M           in both directions, until `heal`
#	cut_keys N                 the same between a replica and the node
# shellcheck shell=bash disable=SC2015,SC2034,SC2154 # any step may fail; variables that are shared with the other files
patroni_here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
[ "$(id -u)" = 0 ] || { echo "skipped: only root can start the replicas" && exit 77; }
for file in namespaces_lib.sh node.sh nodes.sh; do
	# shellcheck source=/dev/null
	. "$patroni_here/../cluster/lib/$file"
done
namespaces_begin
unset HTTP_PROXY HTTPS_PROXY http_proxy https_proxy
patience=60 recipe=$work/recipe root=$work/memory/root password=first
declare -A supervisor_of=()

mount --mkdir -t tmpfs memory "$work/memory" && mkdir "$root" "$work/memory/image" && tar -xf "$images/debian.tar" -C "$work/memory/image" &&
	tar -xf "$(find "$work/memory/image/blobs" -type f -size +1M)" -C "$root" || fail "cannot unpack debian.tar"
chroot "$root" sh -ec "$(sed -n 's/^RUN \(groupmod .*\)/\1/p' "$patroni_here/../../examples/postgres/Dockerfile")" || fail "no user"
package=$root/usr/lib/python3/dist-packages/patroni
[ -z "${PATRONI:-}" ] || { rm -r "$package" && cp -r "$PATRONI/patroni" "$package" && chroot "$root" /usr/bin/python3 -m compileall -q "${package#"$root"}"; } ||
	fail "cannot install $PATRONI"
hosts db-0 db-1 db-2
for n in 0 1 2; do echo "$(address_in "db-$n") db-$n"; done >"$root/etc/hosts"
mkdir -p "$root/run/secrets"
start a --http 10.77.0.1:9180 --http-insecure # The network is that of the test.
until_true "the node is ready" of a kv put ready yes >/dev/null
token=$(of a token create replicas --role admin 2>/dev/null)
trap 'remove_database; umount "$work/memory"; cleanup_namespaces' EXIT

environment_of() {
	echo "$(sed -n 's/^ENV //p' "$recipe/Dockerfile") CLUSTERD_JOB_NAME=db CLUSTERD_TASKS=3 CLUSTERD_TASK=$1 CLUSTERD_KEYS=db/" \
		"CLUSTERD_URL=http://10.77.0.1:9180 CLUSTERD_TOKEN=$token"
}
as_postgres=(chroot --userspec 999:999 "$root" env -i)
supervise() {
	while :; do
		# shellcheck disable=SC2016,SC2046 # expanded by the replica's shell; one word for each variable
		nsenter --net="$networks/db-$1" unshare --mount --pid --ipc --fork --kill-child sh -ec '
			mount --bind "$2" "$1/data" && mount --rbind /dev "$1/dev" && mount -t proc proc "$1/proc"
			mount -t tmpfs tmp "$1/tmp" && mount -t tmpfs shm "$1/dev/shm"
			shift 2 && exec "$@"' - "$root" "$work/db-$1" "${as_postgres[@]}" $(environment_of "$1") sh -c 'python3 /opt/start.py; exit'
		sleep 1
	done
}
boot() {
	local n
	cp "$recipe"/*.py "$root/opt" && cp "$recipe/patroni_module.py" "$package/dcs/clusterd.py"
	printf %s "$password" >"$root/run/secrets/db_password"
	for n in "$@"; do
		supervise "$n" </dev/null >>"$work/db-$n.log" 2>&1 &
		supervisor_of[$n]=$!
		disown
	done
}
init_of() { pgrep -P "$(pgrep -P "${supervisor_of[$1]}")" 2>/dev/null; }
crash() {
	local n inits=() pid
	for n in "$@"; do kill -STOP "${supervisor_of[$n]}"; done
	for n in "$@"; do
		if pid=$(init_of "$n"); then inits+=("$pid"); fi
		kill -9 "${supervisor_of[$n]}" ${pid:+"$pid"}
		unset "supervisor_of[$n]"
	done
	for pid in "${inits[@]}"; do until_true "a replica ends" test ! -e "/proc/$pid/root/data" >/dev/null; done
}
in_replica() {
	# shellcheck disable=SC2046 # one word for each variable
	timeout "${limit:-10}" nsenter --target "$(init_of "$1")" --mount --net --pid --ipc "${as_postgres[@]}" $(environment_of "$1") "${@:2}"
}
# The replicas see the files of this recipe from their next start.
use_recipe() { rm -rf "$recipe" && cp -r "${1:-$patroni_here/../../examples/postgres}" "$recipe"; }

sql() { in_replica "$1" psql -h /tmp -qtAc "$2" 2>&1; }
commits() { [ "$(limit=3 sql "$1" "INSERT INTO t VALUES (${2:-0}) RETURNING 'yes'")" = yes ]; }
get() { curl -s --max-time 2 "${@:3}" "http://$(address_in "db-$1"):8008/$2"; }
health() { get "$1" healthy; }
is_healthy() { get "$1" "${health_path:-healthy}" -fo /dev/null; }
primary() { for n in "${!supervisor_of[@]}"; do if get "$n" primary -fo /dev/null; then echo "$n"; fi; done; }
key() { of a kv get "db/$1"; }
await() { until_true "$1" eval "{ $2; } >/dev/null 2>&1 || ! sleep 0.3"; } # WHAT CODE
one_commits() { for n in "$@"; do commits "$n" && return; done; return 1; }
# Also names the primary p, and the standbys s1 and s2.
until_whole() {
	await "${1:-all replicas are healthy}" 'is_healthy 0 && is_healthy 1 && is_healthy 2 && key sync | grep ":1,.*db-.,db-."'
	p=$(primary) && s1=$(((p + 1) % 3)) s2=$(((p + 2) % 3))
}
are_equal() { # SQL RESULT
	await "every replica answers $2" "[ \"\$(for n in 0 1 2; do sql \$n ${1@Q}; done | xargs)\" = '$2 $2 $2' ]"
}

cut_replicas() { sever "db-$1" "db-$2" && sever "db-$2" "db-$1"; }
cut_keys() { inside "db-$1" nft add rule inet faults losses tcp sport 9180 drop; }
remove_database() {
	local n
	crash "${!supervisor_of[@]}"
	heal
	for n in 0 1 2; do ! mountpoint -q "$work/db-$n" || umount -l "$work/db-$n"; done
}
new_database() {
	local n
	remove_database
	of a kv delete --prefix db/ >/dev/null
	for n in 0 1 2; do
		: >"$work/db-$n.log"
		mount --mkdir -t tmpfs -o size=600m,uid=999,gid=999,mode=755 volume "$work/db-$n" || fail "no volume"
	done
	boot 0 1 2
	patience=180 until_whole "the new database starts"
	same "a table is created" "$(sql "$p" 'CREATE TABLE t (n int)')" ""
}
