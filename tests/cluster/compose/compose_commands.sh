#!/bin/bash
# The everyday commands `exec`, `cp`, `run` and `pull`, and the keys `internal`, `cpus` and `restart` with replicas.
#   compose_commands.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2015,SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/compose_lib.sh"
begin_cluster a
make_busybox_layer
echo 'www:x:33:33::/var/www:/bin/sh' >>base/etc/passwd
release() {
	make_image box.tar "{\"Cmd\": [\"httpd\", \"-f\", \"-h\", \"/state\"], \"StopSignal\": \"KILL\", \"Env\": [\"V=$1\"]}" base
	push box.tar "library/${2:-box}:latest"
}
release 1
peer http 7000 2>/dev/null &
cat >app.json <<'END'
{"name": "app", "networks": {"back": {"internal": true}, "front": {}},
 "services": {
  "db": {"image": "box", "user": "www", "cpus": 0.5, "networks": {"back": {"ipv4_address": "172.20.0.2"}}, "cap_drop": ["KILL"],
   "command": ["httpd", "-f", "-p", "8000", "-h", "/state"]},
  "web": {"image": "box", "networks": {"back": null, "front": null}, "ulimits": {"nofile": 99}},
  "pair": {"image": "box", "restart": "no", "scale": 2, "environment": {"A": "1"},
   "command": ["sh", "-c", "until [ -e /tmp/end ]; do sleep 0.1; done; exit $$(cat /tmp/end)"]}}}
END
file=app.json
compose() { "$CLUSTERCTL" --timeout $((60 * slowness))s compose --json "$file" "$@"; }
up() { compose up --wait "$@" >"$work/up" 2>&1 || fail "up has failed: $(cat "$work/up")"; }
inside_of() { compose exec "$@" </dev/null 2>&1; }
up

# --- The lease of a run has to expire, so this comes first and is checked last.
"$CLUSTERCTL" compose --json app.json run db sh -c 'echo begun; exec sleep 1000' </dev/null >"$work/killed" 2>&1 &
killed=$!
"$CLUSTERCTL" compose --json app.json run web sh -c 'echo begun; until [ -e /tmp/end ]; do sleep 0.3; done; echo survived' \
	</dev/null >"$work/patient" 2>&1 &
patient=$!
until_true "two runs begin" eval 'grep -q begun "$work/killed" && grep -q begun "$work/patient"'
{ kill -KILL $killed && wait $killed; } 2>/dev/null

# --- exec
same "exec takes a user, a directory and variables" \
	"$(B=2 inside_of -u www -w /etc -e A=1 -e B -e V=own web sh -c 'echo $(id -u) $HOME $PWD $A $B $V')" "33 /var/www /etc 1 2 own"
same "root in another user's task has the capabilities that were not dropped" \
	"$(inside_of -u root db sh -c 'touch /x && chown 5 /x && stat -c %u /x; kill -0 1 2>/dev/null || echo denied')" "5
denied"
has "an unknown user is an error" "$(inside_of -u nobody web true)" 'there is no user "nobody"'
has "so is a relative directory" "$(inside_of -w etc web true)" "absolute path"
has "-it gives a terminal" "$(inside_of -itu www web sh -c '[ -t 1 ] && echo terminal of $(id -u)')" "terminal of 33"

# --- cp
mkdir -p tree/empty out && echo one >tree/file && chmod 750 tree/file && chown 7 tree/file && ln -s file tree/link
head -c 600k /dev/urandom >tree/-large
compose cp tree 'web:/a,b&c' && compose cp tree web:/tmp && compose cp -a tree/file web:etc/renamed || fail "cp has failed"
same "cp creates a destination, or copies into one" \
	"$(inside_of web sh -c 'echo $(ls "/a,b&c"; stat -c "%u %a" /tmp/tree/file /etc/renamed; readlink /tmp/tree/link)')" \
	"-large empty file link 0 750 7 750 file"
compose cp web:/tmp/tree back && compose cp web:/tmp/tree/. out && compose cp web:/tmp/tree/-large single || fail "cp has failed"
same "and brings the same back" "$(diff -r --no-dereference tree back 2>&1; diff -r tree out 2>&1; cmp tree/-large single 2>&1)" ""
same "- is an archive" "$(compose cp web:/etc/renamed - | tar -xO renamed)" one
compose cp web:/missing nothing 2>/dev/null
same "a missing source fails, and creates nothing" "$? $(ls nothing 2>/dev/null)" "1 "
has "so does a missing directory" "$(compose cp tree/file web:/missing/ 2>&1)" "there is no directory /missing/"
compose cp web:/tmp/tree/link link && compose cp web:/tmp/tree back || fail "cp has failed"
same "a link stays one, and a directory goes into one that exists" "$(readlink link) $(cat back/tree/file)" "file one"
compose cp tree/file pair:/copy || fail "cp has failed"
same "every replica gets a copy" "$(inside_of --task 0 pair cat /copy) $(inside_of --task 1 pair cat /copy)" "one one"

# --- run
same "a run is the task's own process, with its limits" "$(compose run web sh -c 'echo $$ $(ulimit -n)' </dev/null 2>/dev/null)" "1 99"
same "input and output are exact" "$(compose run web cat <tree/-large 2>/dev/null | cmp - single 2>&1)" ""
# Linux counts the descriptors that all of a user's processes are sending against the sender's `nofile`.
python3 -c 'import signal, socket
pair = socket.socketpair()
socket.send_fds(pair[0], [b"x"], [0] * 100)
open("sending", "w")
signal.pause()' &
sender=$!
until_true "descriptors are in transit" test -e sending
on_terminal() { python3 -c 'import pty, sys; pty.spawn(sys.argv[1:])' "$CLUSTERCTL" compose --json "$file" "$@"; }
has "it can have a terminal" "$(echo typed | on_terminal run -it web sh -c 'read -r line; [ -t 1 ] && echo "got $line"')" "got typed"
has "but only if the client has one" "$(compose run -t web true </dev/null 2>&1)" "standard input is not a terminal"
kill $sender
has "a program that is missing is named" "$(compose run web missing </dev/null 2>&1)" "could not be executed: missing"

# --- Keys
reach() { inside_of "$1" sh -c "wget -qO /dev/null $2 2>/dev/null && echo yes || echo no"; }
same "only a service with another network reaches the outside" "$(reach db 10.77.0.1:7000) $(reach web 10.77.0.1:7000)" "no yes"
same "or resolves its names" "$(for name in db web; do inside_of $name nslookup -type=a example.com. | grep -c 192.0.2.7; done | xargs)" "0 1"
same "the internal network itself works" "$(reach db web/first) $(reach web db:8000/first)" "yes yes"
same "a fixed address leads to its service" "$(reach web 172.20.0.2:8000/first)" yes
if [ "$(inside_of db cat /sys/fs/cgroup/cpu.max)" != "50000 100000" ]; then
	has "a node that cannot limit CPU time says so" "$(compose logs db 2>&1)" "CPU time is not limited"
fi
end_replica() { inside_of --task "$1" pair sh -c "echo $2 >/tmp/code; mv /tmp/code /tmp/end" >/dev/null; }
pair_state() {
	value_of a "SELECT j.state || ' ' || (SELECT count(*) FROM allocation WHERE job = j.id) || ' ' ||
		(SELECT count(*) FROM job_task WHERE job = j.id) AS s FROM job AS j WHERE name = 'app_pair' ORDER BY id DESC LIMIT 1"
}
end_replica 0 3
until_true "a replica exits" has_tasks app_pair 1
same "it is not restarted, and the other goes on" "$(pair_state)" "running 2 0"
has "ps shows that" "$(compose ps -a | grep '^pair')" "exited (3)"
other=$(tasks_of app_pair)
for command in up start; do
	compose $command --wait pair >"$work/up" 2>&1 || fail "$(cat "$work/up")"
	same "$command starts it again, and leaves the other" "$(tasks_of app_pair | wc -l) $(tasks_of app_pair | head -n 1)" "2 $other"
	end_replica 0 3
	until_true "it exits again" has_tasks app_pair 1
done
compose restart pair >"$work/up" 2>&1 || fail "$(cat "$work/up")"
same "a restart replaces both" "$(tasks_of app_pair "a.id > $other" | wc -l)" 2
end_replica 1 0
end_replica 0 0
until_true "the service ends with its last replica" eval '[ "$(pair_state)" = "stopped 6 0" ]'

# --- pull, and the digest that `missing` and `never` take
file=tags.json
cat >tags.json <<'END'
{"name": "tags", "services": {"a": {"image": "moving", "network_mode": "host", "restart": "always", "pull_policy": "missing",
 "command": ["sh", "-c", "[ $$V != bad ] && exec sleep 1000"],
 "healthcheck": {"test": ["CMD-SHELL", "[ $$V != bad ]"], "interval": "100ms", "retries": 1000}}}}
END
version() { inside_of a sh -c 'echo $V'; }
release 1 moving
up
release 2 moving
has "pull names the digest" "$(compose pull 2>&1)" "a: moving is sha256:"
same "it changes no service, but the next run has it" "$(version) $(compose run a sh -c 'echo $V' </dev/null 2>/dev/null)" "1 2"
up
same "and so has the next up" "$(version)" 2
release bad moving
compose up --wait --pull always >/dev/null 2>&1 && fail "the update has not failed"
compose down 2>/dev/null
up --pull never
same "the digest of a failed update is not taken after down" "$(version)" 2
compose down 2>/dev/null

# --- The leases
patience=60 until_true "the task of a killed client ends" has_tasks app_db__run 0
until_true "its job says why" eval '[ "$(value_of a "SELECT error FROM job WHERE name = '"'app_db__run'"'")" = "its client is gone" ]'
within "$(tasks_of app_web__run)" 'touch /tmp/end' >/dev/null
wait $patient
same "that of a waiting client does not" "$? $(tail -n 1 "$work/patient")" "0 survived"
file=app.json compose down 2>/dev/null
finish
