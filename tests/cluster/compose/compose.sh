#!/bin/bash
# `clusterctl compose` from up to down, with the JSON of Docker Compose on standard input. The rules of the translation
# are in tests/unit/compose.
#   compose.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/compose_lib.sh"
begin_cluster a
make_busybox_layer
make_image box.tar '{"Cmd": ["httpd", "-f", "-h", "/state"], "StopSignal": "KILL", "WorkingDir": "/tmp", "Volumes": {"/state": {}}}' base
push box.tar library/box:latest
mkdir -p shop/site && cd shop || exit 1
echo one >site/index.html
echo one >app.conf
echo one >note
echo 'correct horse battery' >site/password

name=my-shop more=
shop_project() {
	cat <<END
{"name": "$name", "volumes": {"data": {"name": "${name}_data"}}, "secrets": {"pw": {"file": "$PWD/site/password"}},
 "services": {
  "my.db": {"image": "box", "restart": "always", "volumes": [{"type": "volume", "source": "data", "target": "/data"}],
   "healthcheck": {"test": ["CMD-SHELL", "wget -qO- 127.0.0.1/first"], "interval": "100ms", "retries": 100}},
  "migrate": {"image": "box", "command": ["sh", "-c", "wget -qO- my.db/first >>/data/runs; echo migrated >&2"],
   "volumes": [{"type": "volume", "source": "data", "target": "/data"}],
   "depends_on": {"my.db": {"condition": "service_healthy"}}},
  "hello": {"image": "box", "command": ["true"], "volumes": [{"type": "volume", "target": "/scratch"}]},
  "web-1": {"image": "box", "entrypoint": ["httpd", "-f"], "working_dir": "/site", "hostname": "www", "read_only": true, "stop_signal": "SIGKILL",
   "deploy": {"update_config": {"monitor": "0s"}},
   "extra_hosts": ["mail=192.0.2.7"], "ports": [{"target": 80, "published": "${port:-8080}"}], "secrets": [{"source": "pw"}]$more,
   "environment": {"ODD": "\$\$a \$\${b} \"c\" 'd' {e}\\\\\\nf", "a.b-c": "1", "URL": "db://u:correct horse battery@db"},
   "depends_on": {"migrate": {"condition": "service_completed_successfully"}, "hello": {"condition": "service_started"}},
   "volumes": [{"type": "bind", "source": "$PWD/site", "target": "/site"}, {"type": "bind", "source": "$PWD/note", "target": "/note"},
    {"type": "bind", "source": "$PWD/app.conf", "target": "/etc/app.conf", "read_only": true},
    {"type": "bind", "source": "$work/jobs/host/$name", "target": "/host"}]}}}
END
}
project() { if [ "$name" = small ]; then "${kind:-small}_project"; else shop_project; fi; }
compose() { project | "$CLUSTERCTL" --timeout $((60 * slowness))s compose --json - "$@" 2>&1; }
up() { compose up --wait >"$work/up" || fail "up has failed: $(cat "$work/up")"; }
in_service() { "$CLUSTERCTL" compose -p "$name" exec "$1" sh -c "$2" </dev/null 2>&1; }
web_task() { tasks_of my_shop_web_1; }

# --- A refused file changes nothing
has "a refusal names the key" "$(more=', "privileged": true' compose up --wait)" "services.web-1.privileged: "
has "so does one by the cluster" "$(more=', "x-clusterd": {"cout": 2}' compose up --wait)" 'no setting `cout`'
same "neither leaves a job or a secret" "$(value_of a "SELECT count(*) AS n FROM job") $(of a secret list -o json)" "0 []"

# --- up
up
same "the port serves the bind mount, from working_dir" "$(busybox wget -qO- "http://$(address_in a):8080/")" one
same "the migration has reached my.db, whose volume has the image's file" "$(in_service my.db 'cat /data/runs')" "from the image"
same "values arrive as written" "$(in_service web-1 'echo "$ODD"; tr "\0" "\n" </proc/1/environ | grep -F a.b-c; echo "$URL"')" \
	"\$a \${b} \"c\" 'd' {e}\\
f
a.b-c=1
db://u:correct horse battery@db"
same "so do the names and the directory" "$(in_service web-1 'echo $(hostname; pwd; grep mail /etc/hosts; cat /proc/1/comm)')" \
	"www /site 192.0.2.7 mail httpd"
has "Docker's name server answers" "$(in_service web-1 'nslookup -type=a my.db. 127.0.0.11')" \
	"$(service_address my-shop my_shop_my_db)"
has "the root is read-only" "$(in_service web-1 'touch /x')" "Read-only file system"
same "the secret is a file, and not a part of the bind mount" "$(in_service web-1 'cat /run/secrets/pw; ls /site')" \
	"correct horse battery
index.html"
same "nor is it on the node's disk" "$(grep -rlas 'horse battery' "$work/a" "$work/a-volumes" "$work/a.log")" ""
until_true "a service without restart stays exited" eval 'compose ps -a | grep -q "^hello .*exited (0)"'
has "ps shows the port" "$(compose ps)" "$(address_in a):8080->80"
has "logs has standard error" "$(compose logs migrate)" "migrate-1  | migrated"
same "run has the network and the exit code" "$(compose run --no-deps -e A=b --entrypoint sh web-1 -c 'echo $A $(wget -qO- my.db/first); exit 7' | tail -n 1; echo "${PIPESTATUS[0]}")" \
	"b from the image
7"
project >"$work/project.json"
same "and the input" "$(echo piped | "$CLUSTERCTL" compose --json "$work/project.json" run my.db cat 2>/dev/null)" piped
run() { "$CLUSTERCTL" --timeout $((60 * slowness))s compose --json "$work/project.json" run --no-deps --entrypoint sh "$1" -c "$2" </dev/null; }
runs_have_ended() { [ "$(value_of a "SELECT count(*) AS n FROM job WHERE name GLOB '*__run*' AND finished_ms IS NULL")" = 0 ]; }
same "a slow reader misses nothing" "$(run hello 'head -c 3000000 /dev/zero' 2>/dev/null | { sleep 0.5; wc -c; })" 3000000
same "the output is not masked" "$(run web-1 'cat /run/secrets/pw; exit 4' 2>/dev/null; echo $?)" "correct horse battery
4"
once='echo ran >>/data/once; /bin/busybox cat /data/once; /bin/busybox rm /data/once'
same "the image needs no other program" \
	"$("$CLUSTERCTL" compose --json "$work/project.json" run --no-deps -e PATH=/none my.db /bin/sh -c "$once" 2>/dev/null </dev/null)" ran
of a token create writer --role write >"$work/writer"
same "the role write is enough" "$(inside a "$CLUSTERCTL" --address "$(address_of a)" --token-file "$work/writer" \
	compose --json "$work/project.json" run --no-deps my.db sh -c "$once" 2>/dev/null </dev/null)" ran
same "and it ends with its reader" "$(run hello 'trap exit TERM; while echo y; do sleep 0.05; done' 2>/dev/null | head -n 1; echo "${PIPESTATUS[0]}")" "y
1"
"$CLUSTERCTL" compose --json "$work/project.json" run --no-deps -i my.db sh -c 'echo begun; sleep 100' </dev/null >"$work/run" 2>&1 &
waiter=$!
until_true "run -i begins" grep -q begun "$work/run"
kill $waiter
until_true "a signal also ends its task" runs_have_ended
meet() { run my.db "touch /data/$1; for i in \$(seq 200); do [ -e /data/$2 ] && exec echo met; sleep 0.1; done" 2>/dev/null; }
same "two runs with a volume do not wait for each other" "$(meet one two & meet two one; wait $!)" "met
met"
same "the anonymous volumes of these runs are gone" "$(value_of a "SELECT count(*) AS n FROM volume WHERE job GLOB '*__run*'")" 0

# --- Only what differs changes
before=$(tasks_of my_shop_my_db)/$(web_task)
up
same "a second up restarts nothing" "$(tasks_of my_shop_my_db)/$(web_task)" "$before"
in_service web-1 'echo mine >/note; echo kept >/state/mark; echo kept >/host/mark'
echo two | tee site/index.html >app.conf
up
same "new sources replace what the service has not changed" "$(in_service web-1 'echo $(cat /site/index.html /etc/app.conf /note)')" \
	"two two mine"
same "the database was not restarted" "$(tasks_of my_shop_my_db)" "${before%/*}"

# --- Two projects
name=other port=8081 up
same "a second project has its own data" "$(name=other in_service my.db 'wc -l </data/runs')" 1
name=other in_service my.db 'echo other >/state/first'
same "and its own my.db" "$(name=other in_service web-1 'wget -qO- my.db/first'), $(in_service web-1 'wget -qO- my.db/first')" \
	"other, from the image"
has "a project cannot take the jobs of another" "$(name=my_shop compose up --wait)" "belongs to the project my-shop"
name=other compose down --volumes >"$work/down" || fail "$(cat "$work/down")"
same "down --volumes keeps only what stands for bind mounts" \
	"$(value_of a "SELECT name FROM volume WHERE (job GLOB 'other*' OR name GLOB 'other*') AND name NOT GLOB '*_bind*' AND name NOT GLOB '*anchor*'")$(grep -c 'bind.*kept' "$work/down")" 2

# --- down and up
in_service my.db 'echo row >/data/table'
same "down stops a service before those that it needs" "$(compose down | grep stopping | xargs)" "web-1: stopping my.db: stopping"
up
same "everything but the anonymous volumes survives" \
	"$(in_service my.db 'cat /data/table') $(in_service web-1 'echo $(cat /note /host/mark; ls /state)')" "row mine kept first"
"$CLUSTERCTL" compose -p my-shop down 2>/dev/null

# --- Links, owners, and what a service has changed
name=small
mkdir -p tree/keys tree/sub modes
echo one | tee tree/file >modes/file
ln -s ../../site/password tree/keys/soft
ln site/password tree/hard
ln -s .. tree/above
ln -s nowhere tree/dangling
mkfifo tree/pipe
head -c 5M /dev/zero >tree/sub/large
touch tree/sub/key tree/sub/run
chmod 600 tree/sub/key && chmod 664 tree/sub/large && chmod 750 tree/sub/run
chown 1000 modes
small_project() {
	local tree="\"type\": \"bind\", \"source\": \"$PWD/tree\", \"target\": \"/tree\", \"read_only\": true"
	local modes="\"type\": \"bind\", \"source\": \"$PWD/modes\", \"target\": \"/modes\""
	cat <<END
{"name": "small", "secrets": {"pw": {"file": "$PWD/site/password"}}, "volumes": {"old": {"name": "${old:-my-shop_data}", "external": true}},
 "services": {
  "reader": {"image": "box", "user": "7", "volumes": [{$modes, "read_only": true}, {"type": "volume", "source": "old", "target": "/old"}]$more},
  "writer": {"image": "box", "user": "1000", "depends_on": {"reader": {}}, "secrets": [{"source": "pw"}],
   "volumes": [{$tree}, {$modes}]}}}
END
}
up
same "no link leads to a secret" "$(in_service writer 'echo $(ls /tree)')" "file sub"
same "files have their modes" "$(in_service writer 'echo $(stat -c %a /tree/sub/*)')" "600 664 750"
has "a container has its default name" "$(in_service writer 'nslookup -type=a small-reader-1.')" "$(service_address small small_reader)"
same "a reader does not keep the writer out" "$(in_service writer 'mkdir -p /modes/new/empty')" ""
same "what cannot be sent is named" "$(grep -o '[a-z]* is left out, because it is not' "$work/up" | cut -d ' ' -f 1 | sort -u | xargs)" "dangling pipe"
small_project | sed '/"writer"/,$c "idle": {"image": "box"}}}' >"$work/project.json"
same "what it wrote is still read when the file has no writer" "$(run reader 'ls /modes/new' 2>/dev/null)" empty
has "the same secret changes nothing" "$(compose up --wait)" "writer: unchanged"
echo 'another password' >site/password
same "a new one is reported" "$(compose up --wait | grep -E 'unchanged|secret has' | sort | xargs)" "reader: unchanged writer: a secret has changed"
same "and up has waited for the restart" \
	"$(value_of a "SELECT kind || ' ' || r.state AS s FROM rollout AS r JOIN job AS j ON j.id = r.job WHERE name = 'small_writer'")" "restart completed"
mv tree whole && mkdir tree && ln -s ../site/password tree/file
has "a directory with nothing else is refused" "$(compose up --wait)" "tree has only secrets"
rm -r tree && mv whole tree
has "an external volume must exist" "$(old=misspelt compose up --wait)" "volumes.old.external: "
has "up does not wait for an unhealthy service" \
	"$(more=', "healthcheck": {"test": ["CMD", "false"], "interval": "100ms", "timeout": "10m", "retries": 2}' compose up --wait)" "reader: unhealthy"
gated_project() {
	local route='"x-clusterd": {"route": {"host": "small.test", "port": 80}}'
	cat <<END
{"name": "small", "services": {"first": {"image": "box", $route}, "second": {"image": "box"${twin:+, $route}},
 "gated": {"image": "box", "restart": "always", "environment": {"V": "$version"}, "command": ["sh", "-c", "[ -e /gate/\$V ] && sleep 1000"],
  "deploy": {"update_config": {"monitor": "2s"}}, "volumes": [{"type": "bind", "source": "$work/jobs/gate", "target": "/gate"}]}}}
END
}
kind=gated
mkdir "$work/jobs/gate" && touch "$work/jobs/gate/1"
has "up refuses a route that is taken" "$(twin=1 version=1 compose up --wait)" "small.test/ of job small_second is also that of job small_first"
version=1 up
has "an update fails" "$(version=2 compose up --wait gated)" "gated: the update has failed"
touch "$work/jobs/gate/2"
version=2 up
same "the next up tries it again" "$(in_service gated 'echo $V')" 2
of a job scale small_gated 0
has "up returns to the file's count" "$(version=2 compose up --wait gated)" "gated: scaling from 0 to 1"
same "and waits for the task" "$(in_service gated 'echo $V')" 2
judged_project() {
	cat <<END
{"name": "small", "secrets": {"key": {"file": "$PWD/key"}}, "services": {
 "checked": {"image": "box", "restart": "always", "tmpfs": ["/state"],
  "healthcheck": {"test": ["CMD", "$probe"], "interval": "200ms", "timeout": "10m"}},
 "setup": {"image": "box", "secrets": [{"source": "key"}], "command": ["grep", "-q", "right", "/run/secrets/key"]},
 "later": {"image": "box", "restart": "always", "secrets": [{"source": "key"}],
  "depends_on": {"setup": {"condition": "service_completed_successfully"}}},
 "keyed": {"image": "box", "restart": "always", "deploy": {"replicas": 2}, "secrets": [{"source": "key"}],
  "command": ["sh", "-c", "grep -q right /run/secrets/key && sleep 1000"]}}}
END
}
kind=judged probe=true
echo 'the right key' >key
up
echo 'the wrong key' >key
compose up --no-wait >/dev/null
has "a restart for a secret fails with its name" "$(compose up --wait keyed)" "(changed secrets: small.key)"
has "an unhealthy update fails" "$(probe=false compose up --wait checked)" "checked: unhealthy"
until_true "and the old version returns" has_tasks small_checked 1 "healthy"
reason=$(value_of a "SELECT reason FROM verdict JOIN job ON id = job WHERE name = 'small_keyed'")
has "ps shows the stored verdict" "$(compose ps)" "keyed: ${reason:?}"
has "and so does the job's status" "$(of a job status small_keyed)" "Verdict: failed ($reason)"
has_tasks small_keyed 1 "a.attempt = 1" || fail "the second replica has been restarted with the wrong secret"
has_tasks small_later 1 "a.attempt = 1" || fail "a service has got the secret with which its dependency failed"
worker_project() {
	cat <<END
{"name": "small", "secrets": {"pw": {"file": "$PWD/site/password"}},
 "services": {"worker": {"image": "box", "command": ["false"], "secrets": [{"source": "pw"}], "x-clusterd": {"type": "worker"}}}}
END
}
kind=worker
has "a worker fails" "$(compose up --wait --abandon-volume state)" "worker: the update has failed"
printf '%s\n' 'import clusterd' 'worker = clusterd.Worker()' '@worker.task' 'def mail() -> None: pass' 'worker.run()' >"$work/w.py"
echo "job old { type = worker  exec = [\"$(command -v python3)\", \"-B\", \"$work/w.py\"]
	env = {PYTHONPATH: \"$compose_here/../../../sdk/python\"} }" >"$work/old.flow"
"$CLUSTERCTL" apply --project old "$work/old.flow" >"$work/up" 2>&1 || fail "$(cat "$work/up")"
"$CLUSTERCTL" job stop old
said=$(compose up --no-wait)
has "and is tried again, too" "$said" "worker: updating"
has "it may take the names of a stopped worker" "$said" "takes over Mail from the stopped job old"
echo '{"name": "small", "services": {"crash": {"image": "box", "command": ["sh", "-c", "until [ -e /tmp/end ]; do sleep 0.05; done; exit 3"],
 "deploy": {"restart_policy": {"delay": "10m"}}}}}' >"$work/project.json"
"$CLUSTERCTL" compose --json "$work/project.json" up --wait 2>/dev/null
in_service crash 'touch /tmp/end' >/dev/null
until_true "the service crashes" eval '"$CLUSTERCTL" compose -p small ps | grep -q "^crash .*restarting"'
"$CLUSTERCTL" compose --json "$work/project.json" up --wait 2>"$work/up" &
waiter=$!
until_true "up says why it is recovering" grep -q 'recovering: .*code 3' "$work/up"
kill $waiter
"$CLUSTERCTL" compose -p small down 2>/dev/null
finish
