#!/bin/bash
# Images from registries on loopback: digests, credentials, rollouts, bad input and the removal of archives.
#   image_registry.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2 mode=unprivileged
# shellcheck source=/dev/null
. "$(dirname "$0")/images_lib.sh"

version() { make_image "$1.tar" "{\"Cmd\": [\"sleep\", \"600\"], \"StopSignal\": \"KILL\", \"Env\": [\"V=$1\"]${2:-}}" base "${@:3}"; }
roll_out() { service "$@" && ctl job rollout "$1" --wait 2>&1; }
start_registry private robot sesame-open
private=$registry
start_registry public
version one
version two ', "platforms": ["s390x", "own"]'
push one.tar "$registry/app:latest"
start_node

# --- A tag is pinned
web="image = \"$registry/app:latest\" update = {stop_first: true, min_healthy: 0s}"
roll_out web "$web count = 3" >/dev/null || fail "the job does not start"
same "three tasks pull their image once" "$(grep -c 'pulled 127' node.log)" 1
has "the same digest changes nothing" "$(service web "$web count = 3")" unchanged
roll_out web "$web" >/dev/null
until_true "one task is left" eval '[ "$(running web | wc -l)" = 1 ]'
push two.tar "$registry/app:latest"
has "a new digest is a new version" "$(roll_out web "$web")" completed
same "an index gives the node's platform" "$(beside web 'echo $V $BUILT_FOR')" "two own"
ctl job revert web --wait >/dev/null 2>&1
same "a revert is exact" "$(beside web 'echo $V')" one

# --- Credentials
push one.tar "$private/secret:1" --dest-creds robot:sesame-open
version three
push three.tar "$private/secret:1" --dest-creds robot:sesame-open
secret="image = \"$private/secret:1\" image_secret = \"login\""
has "a password is needed" "$(step "image = \"$private/secret:1\"" true)" "image_secret"
has "its secret must exist" "$(step "$secret" true)" 'secret "login" does not exist'
printf robot:mistaken | ctl secret put login >/dev/null
has "and be right" "$(step "$secret" true)" 'check the name and `image_secret`'
printf robot:sesame-open | ctl secret put login >/dev/null
same "then the image runs, without the password" "$(step "$secret" 'echo $V; env | grep SECRET; true')" three
same "which is not on disk" "$(grep -rlas sesame-open "$data" node.log)" ""

# --- Bad input stops no task
allocation=$(running web)
refused() {
	has "$1" "$(roll_out web "image = \"$2\" update = {stop_first: true, min_healthy: 0s}")" "$3"
	same "and the task runs on" "$(running web)" "$allocation"
}
refused "an unknown image is refused" "$registry/none:1" "manifest unknown"
refused "a wrong digest" "$registry/app@sha256:$(printf %064d 1)" "manifest unknown"
refused "an invalid name" "dir:/etc" '`image` takes'
refused "a missing archive" "oci-archive:missing.tar" "missing.tar"
echo rubbish >rubbish.tar
refused "a file that is no archive" "oci-archive:rubbish.tar" "cannot pull image"
version foreign ', "platforms": ["s390x"]'
refused "a wrong platform" "oci-archive:foreign.tar" "for the platform linux/s390x"
version outside '' file:etc/../../outside
refused "a path outside the root" "oci-archive:outside.tar" "outside its root"
until_true "failed pulls leave nothing" no_partial_image

# --- A registry that stalls. This one passes on everything but the blobs, and lacks HEAD.
mkdir slow
echo slow >slow/file
version slow '' slow
push slow.tar "$registry/slow:1"
python3 - "$registry" >stalling <<'END' &
import http.server, socket, sys, time, urllib.request
class Handler(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_): pass
    def do_GET(self):
        if "/blobs/" in self.path:
            time.sleep(200)
        accept = {"Accept": "application/vnd.oci.image.manifest.v1+json"}
        with urllib.request.urlopen(urllib.request.Request(f"http://{sys.argv[1]}{self.path}", headers=accept)) as answer:
            self.send_response(200)
            self.send_header("Content-Type", answer.headers["Content-Type"])
            self.end_headers()
            self.wfile.write(answer.read())
    def do_HEAD(self):
        self.send_error(405)
    def handle(self):
        if self.connection.recv(1, socket.MSG_PEEK) in b"GH":  # not TLS
            super().handle()
server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
print(f"127.0.0.1:{server.server_port}", flush=True)
server.serve_forever()
END
until_true "a stalling registry listens" test -s stalling
stalling=$(cat stalling)
service late "image = \"$stalling/slow:1\"" >/dev/null
until_true "the status shows a pull's progress" eval 'ctl job status late 2>&1 | grep -q "is pulling.*MiB downloaded"'
old=$(processes curl)
kill -9 "$(processes clusterd-pull)"
until_true "a killed pull is started again" eval '[ ! -e "/proc/$old/exe" ] && [ -n "$(processes curl)" ]'
ctl job stop late >/dev/null
kill_node
until_true "a pull ends with the daemon" eval '[ -z "$(processes curl)$(processes clusterd-pull)" ]'
start_node --image-timeout 3s --program-kept 1s
until_true "and the next one removes its files" no_partial_image
refused "a download that stalls" "$stalling/slow:1" "has sent nothing for 3 s"
kill -STOP "$registry_pid"
refused "a registry that does not answer" "$registry/app:latest" "has sent nothing for 3 s"
kill -CONT "$registry_pid"
stop_job web

# --- Archives stay while something can need them
stop_node
start_node --program-kept 2s
is_stored() { [ -n "$(find "$data/programs" -name "$(pin_of "$1.tar")*")" ]; }
echo 'process Old() -> () { image = "oci-archive:two.tar" exec = ["true"] }
	workflow Bound() -> () { Old() }' >bound.flow
ctl process register bound.flow >/dev/null || fail "cannot register"
echo 'process Old() -> () { exec = ["true"] }' >bound.flow
ctl process register bound.flow >/dev/null || fail "cannot register"
for name in one three slow; do
	roll_out kept "image = \"oci-archive:$name.tar\" update = {min_healthy: 0s}" >/dev/null || fail "$name fails"
done
until_true "an old archive is deleted" eval '! is_stored one && ! is_stored foreign'
{ is_stored three && is_stored slow; } || fail "the running version or its revert target has lost its archive"
mv "$data/images/$(pin_of three.tar)" gone # the node has to unpack it again
ctl job revert kept --wait >/dev/null 2>&1 || fail "cannot revert to an archive"
same "a revert runs the stored archive" "$(beside kept 'echo $V')" three
roll_out kept 'image = "oci-archive:slow.tar" update = {min_healthy: 0s}' >/dev/null || fail "slow fails"
stop_job kept
until_true "the revert target goes with its job" eval '! is_stored three'
{ is_stored slow && is_stored two; } || fail "a newest version, or a process bound to one, has lost its archive"
stop_node

# --- A node without the programs
mkdir few
ln -s "$(command -v bwrap)" "$(command -v true)" "$(command -v setpriv)" few/
HOME=$work PATH=$work/few "${as_daemon[@]}" bin/clusterd --data-dir "$data" --listen "$address" --name test >>node.log 2>&1 &
node=$!
ctl status --wait >/dev/null || fail "the node does not start without skopeo"
service waits 'image = "oci-archive:one.tar"' >/dev/null
until_true "the scheduler avoids it" eval 'ctl job status waits 2>&1 | grep -q "cannot run images"'
echo 'process In() -> () { image = "oci-archive:one.tar" exec = ["true"] } workflow Waits() -> () { In() }' >waits.flow
ctl process register waits.flow >/dev/null || fail "cannot register"
waits=$(ctl workflow start Waits)
until_true "a step waits too" eval 'ctl workflow show "$waits" | grep -q "no node can run images"'
has "and its log says why" "$(cat node.log)" "cannot run images: skopeo"
stop_node
finish
