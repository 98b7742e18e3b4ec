#!/bin/bash
# In an endless workflow, a file lives as long as the checkpointed state has it, and no longer.
#   file_checkpoints.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
cd "$work" || exit 1
is_deleted() { [ ! -e "$data/programs/$(echo "$1" | sha256sum | cut -c1-64)" ]; }
prints() { [ "$(ctl sql "$2" -o jsonl)" = "{\"n\":$1}" ]; }

# Each round has enough results to cause a checkpoint.
cat >loop.flow <<'END'
import File
process Make(text: Text) -> File { exec = ["sh", "-c", "echo $0 >f; echo f", text]  stdout = text }
process Show(r: {f: File}) -> [Text] {
  exec = ["sh", "-c", "cat $0 ${1#--in=} $F; echo $2", r.f, f"--in={r.f}", r.f.name]  env = {"F": r.f}  stdout = lines
}
workflow Loop(kept: File, n: Number) -> [Text] {
  if n < 3 { round = each _ in range(1000) { sleep(1ms) }  Loop(kept, n + 1) after round }
  else { Show({f: kept}) after (signal("go") as ()) }
}
workflow Main() -> [Text] { dropped = Make("dropped")  kept = Make("kept") after dropped  Loop(kept, 0) after kept }
END
start_node
ctl process register loop.flow >/dev/null || fail "the definitions are refused"
ctl setting set retention 1s >/dev/null
id=$(ctl workflow start Main)
until_true "the loop waits" prints 1 "SELECT count(*) AS n FROM pi_call WHERE kind = 'signal'"
until_true "its first calls are older than the retention" prints 0 \
	"SELECT count(*) AS n FROM pi_call WHERE returned_ms / 1000 + 2 > unixepoch()"
stop_node
start_node --program-kept 400ms # expired rows are removed immediately after a start
until_true "a file that only expired calls refer to is deleted" is_deleted dropped
prints 0 "SELECT count(*) AS n FROM pi_call WHERE process = 'Make'" || fail "a call still refers to the other file"
ctl setting set retention 1h >/dev/null
ctl workflow signal "$id" go
same "a file in the checkpoint stays, and is a path in words and env" "$(ctl workflow wait "$id")" '["kept","kept","kept","f"]'
stop_node
finish
