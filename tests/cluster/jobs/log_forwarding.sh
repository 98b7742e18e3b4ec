#!/bin/bash
# Forwarding task and step logs to a command and to syslog, and the options for keeping them.
#   log_forwarding.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"

out=$work/out
arrived() { grep -qsF -e "$1" "$out"; }
run() { ctl workflow wait "$(ctl workflow start Run "$1")" >/dev/null || fail "the task fails: $1"; }
# Evaluates a Python expression over `rows`, the objects that have arrived.
over_rows() { python3 -c "import json; rows = [json.loads(line) for line in open('$out')]; print($1)"; }
refused() { timeout $((10 * slowness)) "$CLUSTERD" --data-dir "$data" --listen 127.0.0.1:0 "$@" 2>&1; }

has "an address needs a protocol" "$(refused --log-syslog 127.0.0.1:1)" "udp://HOST:PORT"
has "there is one receiver" "$(refused --log-syslog "$work/socket" --log-command cat)" "cannot be used together"

cat >"$work/logs.flow" <<'END'
job shell { parameters = {script: Text}  exec = ["sh", "-c", script]  secrets = {KEY: "key"} }
process Talk() -> Number { exec = ["sh", "-c", "printf \"step $KEY\" >&2; echo 7"]  secrets = {KEY: "key"} }
process Shell(script: Text) -> () { job = shell } # The limits on logs apply to the task of a step.
workflow Run(script: Text) -> () { Shell(script) }
workflow Once() -> Number { Talk() }
END
start_node --log-command "cat >>$out"
printf swordfish-123 | ctl secret put key >/dev/null
ctl process register "$work/logs.flow" >/dev/null || fail "the file is refused"
ctl workflow wait "$(ctl workflow start Once)" >/dev/null || fail "the workflow fails"
# shellcheck disable=SC2016 # the task expands it
run 'echo "task $KEY"; printf "\"\033\377\n" >&2; printf "%020000d\n" 1; printf half; sleep 0.4; printf " a line"'
until_true "a line is sent whole, even without its end" arrived '"message":"half a line"'
until_true "a step's lines name their call" arrived '"process":"Talk","attempt":1,"offset":0,"message":"step '
has "a task's lines name their job" "$(grep -F '"task ' "$out")" '"node":"test","job":"shell","task":0,'
same "secrets are masked" "$(grep -c swordfish "$out")" 0
same "any bytes make valid JSON" "$(over_rows '[ascii(r["message"]) for r in rows if r.get("stream") == "stderr"][0]')" \
	"'\"\\x1b\\ufffd'"
same "a long line comes in parts" "$(over_rows '[(len(r["message"]), "partial" in r) for r in rows if r["message"][0] == "0"]')" \
	"[(8192, True), (8192, True), (3616, False)]"
stop_node

rm "$out"
start_node --log-command "exit 3" --log-kept-count 2
run "seq 5"
until_true "a failing command is reported" grep -q "cannot forward logs.*exit code 3" "$work/node.log"
run "seq 11 17"
run "echo last"
until_true "the tasks have ended" sh -c "grep -qs last $data/allocations/ended/*/stdout.0"
sleep 3 # the forwarder's time to see a log
run true
until_true "deleted lines are counted" grep -q "21 bytes of output (at least 7 lines) were deleted" "$work/node.log"
stop_node
has "so are those that only the batch had" "$(cat "$work/node.log")" "10 bytes of output (at least 5 lines) were deleted"

start_node --log-command "cat >>$out"
until_true "a restart sends what was not delivered" arrived last
same "and nothing else" "$(over_rows '[r["message"] for r in rows if "offset" in r]')" "['last']"
stop_node

rm "$out" "$work/go"
start_node --log-command "until [ -e $work/go ]; do sleep 0.05; done; grep --line-buffered dropped_ >$out"
run "seq -f %01000g 42000" # 40 MiB, of which the files hold 30
ok "a receiver that reads nothing does not block a task"
touch "$work/go"
until_true "the receiver is told of rotated output" arrived '"dropped_bytes":'
stop_node

cat >"$work/syslog.py" <<'END'
import os, socket, sys
kind, work = sys.argv[1:]
server = socket.socket(socket.AF_UNIX if kind == "unix" else socket.AF_INET,
                       socket.SOCK_STREAM if kind == "tcp" else socket.SOCK_DGRAM)
server.bind(f"{work}/socket" if kind == "unix" else ("127.0.0.1", 0))
if kind == "tcp":
    server.listen()
with open(f"{work}/address", "w") as file:
    file.write(f"{work}/socket" if kind == "unix" else f"{kind}://127.0.0.1:{server.getsockname()[1]}")
peer = server.accept()[0] if kind == "tcp" else server
with open(f"{work}/out", "ab", buffering=0) as out:
    while data := peer.recv(65536):
        out.write(data if kind == "tcp" else data + b"\n")
END
rm -r "$data/allocations/ended"
for kind in unix udp tcp; do
	rm -f "$out" "$work/address"
	python3 "$work/syslog.py" $kind "$work" &
	until_true "the $kind socket is open" test -s "$work/address"
	start_node --log-syslog "$(cat "$work/address")"
	run "echo first; echo over $kind"
	until_true "syslog gets a line over $kind" arrived "\"message\":\"over $kind\"}"
	header='1 [0-9T:.-]*Z test clusterd - - -'
	[ $kind != unix ] || header=clusterd:
	same "each message has a header" "$(grep -c "^<14>$header {.*offset.*}\$" "$out")" 2
	run "printf '%020000d\\n' 0; printf '%8000s\\n' | sed 's/ /\\x01é/g'; printf '%08100d\\n' 1; echo the end"
	until_true "long lines arrive" arrived '"message":"the end"'
	same "in messages that rsyslog takes, and whole" "$(python3 -c 'import json, sys
messages = open(sys.argv[1], "rb").readlines()
parts = [json.loads(message[message.index(b"{"):]) for message in messages]
text = "".join(part.get("message", "") + ("" if part.get("partial") else "\n") for part in parts)
print(max(map(len, messages)) <= 8096, text.split("\n")[-5:-2] == ["0" * 20000, "\x01é" * 8000, "0" * 8099 + "1"])' "$out")" "True True"
	stop_node
done

start_node --log-kept 1s
ctl workflow wait "$(ctl workflow start Once)" >/dev/null
old=("$data"/allocations/ended/[0-9]* "$data"/step-logs/[0-9]*)
sleep 1
run true
ctl workflow wait "$(ctl workflow start Once)" >/dev/null
are_gone() { [ -z "$(ls -d "${old[@]}" 2>/dev/null)" ]; }
until_true "task and step logs are deleted after log-kept" are_gone
stop_node
finish
