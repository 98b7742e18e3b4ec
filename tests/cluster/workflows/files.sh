#!/bin/bash
# Files between steps on one node: every way to run a step, bad input, deletion and backups.
#   files.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
cd "$work" || exit 1
hash_of() { sha256sum <"$1" | cut -c1-64; }
value_of() { echo "{\"name\":\"$(basename "$1")\",\"size\":$(wc -c <"$1"),\"sha256\":\"$(hash_of "$1")\"}"; }
finish_into() { # DIRECTORY WORKFLOW ARGUMENT...
	local directory=$1
	shift
	ctl workflow wait "$(ctl workflow start "$@")" --output-dir "$directory"
}

start_node --file-max 8MiB --program-kept 2s
echo hello >"grüße 1.txt"
echo world >b.txt
echo secret >outside
: >empty
mkdir -p assets/deep
for i in $(seq 70); do echo "$i" >"assets/deep/$i"; done
head -c 4000000 /dev/urandom >model
cat >pool.sh <<'END'
while read -r line; do
	id=${line#*:} path=${line#*\"f\":\"}
	tr a-z A-Z <"${path%%\"*}" >upper.txt
	[ ! -e model ] || wc -c <model >>upper.txt
	echo "{\"call\":${id%%,*},\"output\":\"upper.txt\"}"
done
END
cat >files.flow <<'END'
import File
type Extra = none | some(File)
type Bundle = {title: Text, parts: [File], extra: Extra}
process Upper(f: File) -> File { exec = ["sh", "-c", "tr a-z A-Z <\"$0\" >out.txt; echo out.txt", f]  stdout = text }
process Echo(b: Bundle) -> Bundle { exec = ["echo", b] }
process Cat(b: Bundle) -> {b: Bundle} { exec = ["cat"] }
process Spoil(f: File) -> Text { exec = ["sh", "-c", "stat -c %a \"$0\"; chmod u+w \"$0\"; echo x >>\"$0\"", f]  stdout = text }
# It is trusted, so that it can put files outside its directory and link them.
process Shell(code: Text) -> File { exec = ["sh", "-c", code]  stdout = text  retries = 0  trusted = true }
process Assets() -> [Text] {
  exec = ["sh", "-c", "cat assets/deep/* | wc -l; sha256sum <model"]  files = ["assets/", "model"]  stdout = lines
}
process Pooled(f: File) -> File { pool = ["sh", "pool.sh"]  files = ["pool.sh", "model"] }
process Served(f: File) -> File { retries = 0 }
job upper { type = batch  parameters = {f: File}  files = ["model"]
  exec = ["sh", "-c", "echo busy; tr a-z A-Z <\"$0\" >up; wc -c <model >>up; echo up >r", f] }
process Tasked(f: File) -> File { job = upper  result = "r"  stdout = text }
workflow One(f: File) -> File { Upper(f) }
workflow Many(fs: [File]) -> [File] { each f in fs { Upper(f) } }
workflow Nested(b: Bundle) -> Bundle { Echo(Cat(b).b) }
workflow Name(f: File) -> Text { f.name }
workflow Spoiled(f: File) -> Text * File { mode = Spoil(f)  (mode, Upper(f) after mode) }
workflow Run(code: Text) -> File { Shell(code) }
workflow UseAssets() -> [Text] { Assets() }
workflow ByPool(fs: [File]) -> [File] { each f in fs { Pooled(f) } }
workflow ByWorker(f: File) -> File { Served(f) }
workflow ByJob(f: File) -> File { Tasked(f) }
workflow BySignal() -> File { Upper(signal("file")) }
END
ctl process register files.flow >/dev/null || fail "the definitions are refused"
same "an unchanged directory gives unchanged versions" "$(ctl process register files.flow | grep -vc unchanged)" 0

result=$(ctl run files.flow -p One "grüße 1.txt" --output-dir one/two)
same "an argument is uploaded and the result is downloaded" "$(cat one/two/out.txt)" HELLO
same "the value has the name, size and hash" "$result" "$(value_of one/two/out.txt)"
finish_into many Many '["grüße 1.txt", "b.txt", "empty"]' >/dev/null
same "files with one name are all downloaded" "$(cat many/out.txt many/out-2.txt many/out-3.txt | xargs)" "HELLO WORLD"
same "a File may be anywhere in a type" \
	"$(ctl workflow start --wait Nested '{"title":"b.txt","parts":["b.txt","b.txt"],"extra":{"some":"empty"}}')" \
	"{\"title\":\"b.txt\",\"parts\":[$(value_of b.txt),$(value_of b.txt)],\"extra\":{\"some\":$(value_of empty)}}"
same "its members can be read" "$(ctl workflow start --wait Name ./b.txt)" '"b.txt"'
has "an input is read-only" "$(finish_into spoiled Spoiled b.txt)" '["444",'
same "and changing it anyway harms no other step" "$(cat spoiled/out.txt)" WORLD
same "files takes directories and large files" "$(ctl workflow start --wait UseAssets)" "[\"70\",\"$(hash_of model)  -\"]"

finish_into pooled ByPool '["b.txt", "grüße 1.txt", "b.txt"]' >/dev/null
same "a pool child may reuse its output's name" "$(cat pooled/upper{,-2,-3}.txt | xargs)" \
	"WORLD 4000000 HELLO 4000000 WORLD 4000000"
id=$(ctl workflow start ByJob b.txt)
ctl workflow wait "$id" --output-dir tasked >/dev/null
same "a job takes and returns files" "$(xargs <tasked/up)" "WORLD 4000000"
same "and its output is the step's log" "$(ctl workflow logs "$id")" "Tasked#1 | busy"
ctl job dispatch upper b.txt --wait >/dev/null || fail "a job cannot be dispatched with a path"
ctl job dispatch upper '{"f":"b.txt"}' --wait >/dev/null || fail "a job cannot be dispatched with a path by name"
mkdir served
(cd served && exec "$CLUSTERCTL" --data-dir "$data" worker run -p Served -- sh ../pool.sh 2>../worker.log) &
finish_into worked ByWorker b.txt >/dev/null
same "so does worker run" "$(cat worked/upper.txt)" WORLD
kill $! && wait $!
id=$(ctl workflow start BySignal)
ctl workflow signal "$id" file "$(ctl file put b.txt)"
ctl workflow wait "$id" >/dev/null
same "file put and file get" "$(ctl file get "$(hash_of worked/upper.txt)")" WORLD

on_terminal() { SHELL=$BASH script -qec "$(printf '%q ' "$CLUSTERCTL" --data-dir "$data" "$@")" /dev/null </dev/null; }
yes | head -c 2097152 >large
has "an upload shows its progress on a terminal" "$(on_terminal file put large)" "% of 2.0 MiB: uploading large"
has "and so does a download" "$(on_terminal file get "$(hash_of model)" copy)" "% of 3.8 MiB: downloading copy"
same "but not elsewhere" "$(ctl file get "$(hash_of model)" copy 2>&1)" ""
[ "$(cat /proc/"$node"/task/*/comm | grep -cx files)" -gt 1 ] || fail "one thread has moved the files of all steps"

unknown=$(echo unknown | sha256sum | cut -c1-64)
ctl workflow start One "{\"name\":\"x\",\"size\":8,\"sha256\":\"$unknown\"}" 2>unknown.log &
refused() { has "$1" "$(ctl workflow start --wait Run "$2" 2>&1)" "$3"; }
refused "an absolute path outside is refused" "echo $work/outside" "leads outside the working directory"
refused "a relative path outside" "touch ../x; echo ../x" "../x leads outside the working directory"
refused "a symbolic link to a file outside" "ln -s $work/outside l; echo l" "l leads outside the working directory"
refused "a path through a linked directory" "ln -s $work d; echo d/outside" "leads outside the working directory"
refused "a missing file" "echo nothing" "cannot find nothing"
refused "a FIFO" "mkfifo p; echo p" "p is not a regular file"
refused "a directory" "mkdir d; echo d" "d is not a regular file"
refused "a result over the limit" "truncate -s 1T big; echo big" "limit 8388608 (--file-max)"
has "a link that stays inside is fine" "$(ctl workflow start --wait Run "echo a >f; ln -s f l; echo \$PWD/l")" '"name":"l"'
ctl workflow start --wait Run "ln $work/outside h; echo h" >/dev/null
same "a hard-linked file is copied, not taken" "$(stat -c %A outside | cut -c3)" w
truncate -s 1T huge
has "an argument over the limit is refused unread" "$(ctl workflow start One huge 2>&1)" "limit 8388608 (--file-max)"
has "a missing argument" "$(ctl workflow start One nowhere 2>&1)" "cannot read nowhere"
has "a name with a directory" "$(ctl workflow start One "{\"name\":\"../x\",\"size\":8,\"sha256\":\"$unknown\"}" 2>&1)" \
	"expected File"
wait $! && fail "a file that was never uploaded is accepted"
has "a file that was never uploaded" "$(cat unknown.log)" "no reachable node has a file"

echo stray >stray
ctl file put stray >/dev/null
is_deleted() { [ ! -e "$data/programs/$(hash_of "$1")" ]; }
until_true "a file that nothing refers to is deleted" is_deleted stray
same "those of retained instances stay" "$(ctl file get "$(hash_of tasked/up)" | xargs)" "WORLD 4000000"

printf '#!/bin/sh\nexec sleep 1000\n' >program.sh
submitted=$(ctl submit program.sh) || fail "cannot submit a program"
has "a backup says that it lacks the files" "$(ctl snapshot save bare.db --without-files 2>&1)" "does not include the"
has "and so does restoring it" "$("$CLUSTERCTL" snapshot restore bare.db --data-dir bare 2>&1)" "missing or damaged"
has "a pipe cannot take the files" "$(ctl snapshot save /dev/null 2>&1)" "add --without-files"
has "one in a pipe says that it is not trimmed" "$(ctl snapshot save --without-files >(cat >/dev/null) 2>&1)" "may contain deleted data"
ctl snapshot save full.db 2>/dev/null || fail "the backup with files fails"
cmp program.sh "full.db.files/$(hash_of program.sh)" || fail "it lacks the program of an active job"
ctl job stop "$submitted" >/dev/null
ctl setting set retention 1s >/dev/null || fail "the retention cannot be set"
stop_node
start_node --program-kept 400ms # expired instances are removed immediately after a start
until_true "files go with their instances" is_deleted tasked/up
is_deleted model && fail "the file of a definition was deleted"
stop_node

data=$work/restored
"$CLUSTERCTL" snapshot restore full.db --data-dir "$data" >/dev/null 2>&1 || fail "the backup cannot be restored"
start_node
ctl workflow wait 1 --output-dir again >/dev/null
same "a restored cluster has the files of results" "$(cat again/out.txt)" HELLO
has "and of definitions" "$(ctl workflow start --wait UseAssets)" "$(hash_of model)"
stop_node
finish
