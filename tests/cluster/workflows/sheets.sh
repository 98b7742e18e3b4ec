#!/bin/bash
# The options --sheet, --set and --name-by, and how failed items and files are shown. unit/sheet has the rules.
# sheets.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
cd "$work" || exit 1
start_node

mkdir -p lab/ref
for name in a b ref/{1..9}; do echo "$name" >"lab/$name"; done
printf 'id,reads\n007,a\nB,%s\n' "$work/lab/b" >lab/sheet.csv
cat >main.flow <<'F'
import File
import Directory
type Sample = {id: Text, reads: File}
process Read(ref: Directory, sample: Sample) -> Text { exec = ["grep", ".", sample.reads]  stdout = text  retries = 0 }
workflow Main(samples: [Sample], ref: Directory, more: [{n: Number}] = []) -> [Text] {
  each sample in samples { f"{sample.id}={Read(ref, sample)}" }
}
workflow First(samples: [Sample]) -> File { samples[0].reads }
workflow Asked(samples: [Sample]) -> Number { samples[0].reads.size after (signal("go") as ()) }
F
sheet=(--sheet samples=lab/sheet.csv)
result='["007=a","B=b"]'
same "paths are relative to the sheet, and words fill the other parameters" \
	"$(ctl run main.flow lab/ref "${sheet[@]}" 2>/dev/null)" "$result"
same "--args can have those" "$(ctl workflow start Main "${sheet[@]}" --args - --wait <<<'{"ref": "lab/ref"}')" "$result"
has "what is ignored is a warning" "$(ctl workflow start Main lab/ref "${sheet[@]}" --sheet more=- --wait 2>&1 <<<$'n,x\n1,2')" \
	"warning: standard input: column 2 is ignored"
same "there can be several sheets" "$(sql "SELECT args -> 'more' FROM pi_instance WHERE id = 3")" '[{"n":1}]'

refused() { has "refused: ${*:2}" "$(ctl workflow start Main "${@:2}" 2>&1)" "$1"; } # MESSAGE ARGUMENT...
refused "PARAMETER=FILE" --sheet lab/sheet.csv
refused "Main declares no parameter sample" --sheet sample=lab/sheet.csv
refused "needs a list of records" --sheet ref=lab/sheet.csv
refused "cannot read none.csv" --sheet samples=none.csv
refused "given twice" "${sheet[@]}" --args - <<<'{"samples": []}'
refused "no parameter left" "${sheet[@]}" lab/ref '[]' 3
refused "--each cannot be combined" "${sheet[@]}" --each /dev/null
refused "row 2, column 2 (reads): cannot read c" --sheet samples=- <<<$'id,reads\nC,c'
refused "row 2, column 2 (reads): lab is not a file" --sheet samples=- <<<$'id,reads\nC,lab'
same "none of those has started" "$(ctl workflow count)" 3

: >lab/b
item='Read (call 2) had the arguments {"ref":<ref/>,"sample":{"id":"B","reads":<b>}}'
has "a failed step names its item" "$(ctl workflow start Main lab/ref "${sheet[@]}" --wait 2>&1)" "$item"
has "also in workflow show" "$(ctl workflow show 4)" "$item"
row='{"ref":<ref/>,"sample":{"id":"007","reads":<a>}}'
has "the row of a call has its files' names" "$(ctl workflow show 1)" "$row"
on_terminal() { script -qec "'$CLUSTERCTL' --data-dir '$data' $*" /dev/null </dev/null; }
has "so has the history on a terminal" "$(on_terminal workflow history 1)" "$row"
ctl workflow start First "${sheet[@]}" --wait >/dev/null
has "and the list" "$(on_terminal workflow list)" "<a>"
same "a program still reads whole values from both" "$({ ctl workflow history 1 && ctl workflow list; } | grep -c '<a>')" 0
same "JSON has whole values" "$(for words in 'show 1' 'history 1' list; do
	# shellcheck disable=SC2086 # words
	ctl workflow $words -o json
done | grep -c '<a>')" 0

ctl workflow request asked go --start Asked "${sheet[@]}" >/dev/null
same "a request can start with a sheet" "$(ctl workflow wait asked)" 2
ctl workflow request uploads go --start Asked --args - >/dev/null <<<'{"samples": [{"id": "a", "reads": "lab/a"}]}'
same "and uploads the files of --args" "$(ctl workflow wait uploads)" 2

ctl token create lab --role app --workflows Main 2>/dev/null | awk '{ print $1 }' >lab.token
chmod 600 lab.token
scoped() { "$CLUSTERCTL" --address "$(head -n 1 "$data/endpoint")" --token-file lab.token "$@" 2>&1; }
has "a scoped token can use a sheet, and sees the item" "$(scoped workflow start Main lab/ref "${sheet[@]}" --wait)" "$item"
has "and the rows" "$(scoped workflow show 1)" "$row"

same "a fork of the newest version does not warn" "$(ctl workflow fork 1 --from 2 2>&1 >/dev/null)" ""
sed -i 's/}={/}:{/' main.flow
ctl process register main.flow >/dev/null 2>&1
warning=$(ctl workflow fork 1 --from 2 2>&1 >/dev/null)
has "one of an older version does" "$warning" "version 1 of Main, as workflow 1 did, and not the newest version 2"
has "and says what to do" "$warning" --resume
same "unless it starts from the beginning" "$(ctl workflow fork 1 2>&1 >/dev/null)" ""

cat >named.flow <<'F'
import File
type Row = {id: Text, reads: File, note: Text = "a default that the node fills in"}
workflow Rows(rows: [Row]) -> {rows: [Row]} { {rows: rows} }
workflow Given(a: Number, b: Text, c: File, d: Number = 4) -> Text { f"{a} {b} {c.size} {d}" }
F
same "--set gives arguments by name, and words give the others" "$(ctl run named.flow -p Given --set c=lab/a --set a=1 x)" '"1 x 2 4"'
same "it overrides --args" "$(ctl workflow start Given --wait --set b=0=7 --args - <<<'{"a": 1, "b": "x", "c": "lab/a"}')" '"1 0=7 2 4"'
refused "NAME=VALUE" --set ref
refused "declares no parameter x" --set x=1
refused "given twice" --set ref=lab --set ref=lab
refused "--each cannot be combined" --set ref=lab --each /dev/null
refused "line 2 is not valid JSON: " --each - <<<$'{}\n{"ref": NaN}'
refused "--sheet-encoding needs --sheet" --sheet-encoding latin1
refused "the encoding must be" "${sheet[@]}" --sheet-encoding morse

rows() { printf 'id,reads\n%b\n' "$1" | ctl run named.flow -p Rows --sheet rows=- "${@:2}" 2>&1; } # ROWS OPTION...
rows 'M\xFCller,lab/a\n007,lab/a' --sheet-encoding Windows-1252 --output-tree out --name-by id >/dev/null
same "directories have their samples' names" "$(echo out/rows/*/*)" "out/rows/007/a out/rows/Müller/a"
has "UTF-8 in another encoding is a warning" "$(rows 'ü,lab/a' --sheet-encoding latin1)" "although it is valid UTF-8"
tree=(--output-tree none --output-dir none --name-by)
has "a name must be unique" "$(rows 'x,lab/a\nx,lab/a' "${tree[@]}" id)" '/rows/1 of the result has the id "x", which an earlier'
for name in .. a/b .git '"a\nb"'; do has "and safe" "$(rows "x,lab/a\n$name,lab/a" "${tree[@]}" id)" "not a safe name"; done
has "the field must exist" "$(rows 'x,lab/a' "${tree[@]}" name)" "no list in the result"
same "none of those has written a file" "$(ls -A none)" ""
cat >tried.flow <<'F'
import File
process Make(id: Text) -> File { exec = ["test", id, "!=", "b"]  stdout = file  output = "o"  retries = 0 }
workflow Tried(ids: [Text]) -> [{id: Text, out: File} + Failure] { each id in ids { try {id: id, out: Make(id)} } }
F
ctl run tried.flow '["a", "b", "c"]' --output-tree tried --name-by id >/dev/null
same "the items of try have names too" "$(echo tried/*)" "tried/a tried/c"
has "an unusable directory leaves a way to the result" "$(ctl run tried.flow '[]' --output-tree tried.flow 2>&1)" "workflow wait"
has "the option needs a tree" "$(rows 'x,lab/a' --name-by id)" "needs --output-tree"

echo unsent >new
has "defaults count for the size" "$(rows "$(yes x,new | head -n 7500)")" "(setting value_max)"
has "a scoped token has the same check" "$({ echo id,reads && yes x,new | head -n 12000; } |
	scoped workflow start Main lab/ref --sheet samples=-)" "(setting value_max)"
same "which comes before any upload" "$(find "$data" -name "$(sha256sum new | cut -c 1-64)")" ""
if (ulimit -v 262144 && "$CLUSTERCTL" --version) >/dev/null 2>&1; then # A sanitizer needs more address space.
	has "a row of separators fits in 256 MiB" "$({ echo id,reads && head -c 16M /dev/zero | tr '\0' , && echo x; } |
		(ulimit -v 262144 && ctl workflow start Rows --sheet rows=- 2>&1))" "row 2 has more than"
fi
finish
