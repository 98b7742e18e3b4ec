#!/bin/bash
# Stored content with a changed byte is never used, and is repaired from another node.
# shellcheck disable=SC2034,SC2154 # variables of the sourced files
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/nodes.sh"
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/job_words.sh"

# Changes a byte and keeps the modification time, as a failing disk does.
damage() {
	touch -r "$1" "$work/time"
	chmod u+w "$1"
	printf X | dd of="$1" bs=1 seek="${2:-3}" conv=notrunc 2>/dev/null
	touch -r "$work/time" "$1"
}
hash_of() { sha256sum <"$1" | cut -c 1-64; }
stored() { echo "$work/$1/programs/$(hash_of "$2")"; } # NODE ORIGINAL
intact() { cmp -s "$(stored "$1" "$2")" "$2"; }
everywhere() { intact a "$1" && intact b "$1"; }

start a --expect 2 --tag here=1 --http 127.0.0.1:0
start b --expect 2 --join "$(address_of a)"
until_true "two servers agree" agree a b
cd "$work" || exit 1
echo "attached text" >note
cat >read.flow <<'END'
import File
process Sum(f: File) -> Text { exec = ["sh", "-c", "sha256sum <$0 | cut -c 1-64", f]  stdout = text  on = "here"  retries = 0 }
process Note() -> Text { exec = ["cat", "note"]  files = ["note"]  stdout = text  on = "here" }
workflow Check(f: File) -> Text { Sum(f) }
workflow Noted() -> Text { Note() }
END
of a process register read.flow >/dev/null || fail "the workflow is refused"
echo "a small file" >small
head -c 17000000 /dev/urandom >large
for file in small large; do
	value=$(of b file put $file)
	same "a step reads the $file file" "$(of a workflow start --wait Check "$value")" "\"$(hash_of $file)\""
	damage "$(stored a $file)"
	same "and gets an intact copy after damage" "$(of a workflow start --wait Check "$value")" "\"$(hash_of $file)\""
	intact a $file || fail "the $file file is not repaired"
done
has "the damage is logged" "$(cat a.log)" "$(hash_of small) is damaged"
same "a repair removes the damaged copy" "$(find a/programs -name '*.damaged')" ""

damage "$(stored a small)"
same "a download is intact" "$(of a file get "$(hash_of small)")" "a small file"
until_true "and leads to a repair" intact a small
damage "$(stored a small)"
url=$(grep -o "http://127[0-9.:]*" a.log | head -n 1)/v1/files/$(hash_of small)
same "so is one over HTTP" "$(curl -fsS -H "Authorization: Bearer $(cat a/token)" "$url")" "a small file"
until_true "and leads to a repair" intact a small

same "a step reads its attachment" "$(of a workflow start --wait Noted)" '"attached text"'
damage "$(grep -l "attached text" a/work/cache/*)"
same "also when the cached copy is damaged" "$(of a workflow start --wait Noted)" '"attached text"'

printf '#!/bin/sh\necho right\n' >program
chmod +x program
job=$(of a submit --on a ./program)
of a job wait "$job" >/dev/null || fail "the program fails"
until_true "both servers have the program" everywhere program
damage "$(stored a program)" 15
job=$(of b submit --on a ./program)
of a job wait "$job" >/dev/null || fail "the program fails after damage"
same "a task runs the program that was submitted" "$(of a job logs "$job")" right

echo "only here" >single
of a file put single >/dev/null
touch "$work"/[ab]/programs/*
same "a file with another modification time is kept" "$(of a file get "$(hash_of single)")" "only here"
value=$(of b file put large)
of a workflow start --wait Check "$value" >/dev/null || fail "a step cannot use a file with another modification time"
chmod u+w "$(stored a large)" && echo more >>"$(stored a large)"
same "one that was written to is replaced" "$(of a workflow start --wait Check "$value")" "\"$(hash_of large)\""

value=$(of b file put small)
damage "$(stored a small)"
damage "$(stored b small)"
said=$(of a workflow start --wait Check "$value" 2>&1) && fail "a file without an intact copy is used"
has "without an intact copy, the step fails" "$said" "damaged"
of b file put small >/dev/null
intact b small || fail "an upload does not repair the file"

stop_member b
restart b --program-kept 2s
until_true "the servers agree again" agree a b
echo "never read" >cold
of a workflow start --wait Check cold >/dev/null || fail "the workflow fails"
until_true "both servers have a file" everywhere cold
damage "$(stored b cold)"
stop_member b
restart b --program-kept 2s
patience=60 until_true "the scrub repairs a file that nothing reads" intact b cold
finish
