#!/bin/bash
# Tests lists of files as arguments and as results, and a pipeline with --keep-going. unit/keep_going has that option's rules.
# file_lists.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
cd "$work" || exit 1
start_node

mkdir books other
for name in books/{b,a,é}.txt books/.hidden.txt other/a.txt 'other/[1].md' 7 8; do echo "$name" >"$name"; done
cat >lists.flow <<'F'
import File
import Directory
workflow Folders(folders: [Directory]) -> [Text] { each folder in folders { folder.name } }
workflow Last(n: Number, books: [File]) -> [Text] { each book in books { book.name } }
workflow First(books: [File], title: Text = "") -> Number { len(books) }
workflow Back(books: [File]) -> {all: [File], parts: [{id: Text, copies: [File]}]} {
  {all: books, parts: each book in books { {id: f"of-{book.name}", copies: [book]} }}
}
process Check(book: File) -> File { exec = ["grep", "-v", "bad", book]  stdout = file  output = "out"  retries = 0 }
process Latin() -> [File] { exec = ["sh", "-c", "touch $(printf 'caf\\351')"]  output = "caf*"  retries = 0 }
job reads { parameters = {book: File}  exec = ["cat", book] }
process Trim(folder: Directory) -> File { exec = ["grep", "-rhv", "bad", folder]  stdout = file  output = "out" }
workflow Inside(folder: Directory) -> File { Trim(folder) }
workflow Writes() -> [File] { Latin() }
workflow One(book: File, rows: [{id: Text}] = []) -> Text { book.name }
workflow Main(books: [File]) -> [File] { each book in books limit 1 { Check(book) } }
F
ctl process register lists.flow >/dev/null 2>&1
result() { ctl workflow start "$@" --wait 2>&1; }
all='["a.txt","b.txt","é.txt"]'
same "a pattern gives its matches in order" "$(result Last 1 'books/?.txt')" "$all"
same "it leaves out hidden files" "$(result Last 1 'books/*')" "$all"
same "the last parameter takes expanded paths" "$(result Last 1 books/b.txt 'other/[1].md' 7)" '["b.txt","[1].md","7"]'
same "or only one" "$(result Last 1 books/b.txt)" '["b.txt"]'
same "also after --set" "$(result Last --set n=1 7 8)" '["7","8"]'
same "--set takes a pattern" "$(result First --set 'books=*/a.txt')" 2
same "another parameter takes a pattern" "$(result First 'books/*.txt' Title)" 3
has "but no paths, which would fill the next one" "$(result First books/a.txt books/b.txt)" "not the last parameter"
same "JSON keeps its meaning, although it matches as a pattern" "$(result Last 1 '["8"]')" '["8"]'
has "also a number" "$(result Last 1 7)" "expected"
count=$(ctl workflow count)
has "a pattern without matches is refused" "$(result Last 1 'books/*.csv')" "no file matches books/*.csv"
has "and so is a missing path" "$(result Last 1 7 9)" "no file matches 9"
has "and **, which would miss deeper files" "$(result Last 1 '**/a.txt')" "one pattern for each depth"
latin=$'caf\351.wav' && touch "$latin"
for words in 'Last 1 *.wav' "Last 1 $latin"; do
	read -ra list <<<"$words"
	has "a name that is not UTF-8 is refused as such" "$(result "${list[@]}" | grep -a 'is not UTF-8')" "rename the file"
done
has "also for a job" "$(ctl job dispatch reads "$latin" 2>&1)" "is not UTF-8 text; rename the file"
printf 'PK\3\4\24\0\0\0' >s.xlsx && printf '\320\317\21\340\241\261\32\341' >s.xls
for name in s.xlsx s.xls; do
	has "$name is named as a workbook" "$(result One 7 --sheet rows=$name --sheet-encoding windows-1252)" "$name is a workbook"
done
has "a download needs --wait" "$(ctl workflow start Back 7 8 --output-dir out 2>&1)" "need --wait"
has "--flat-lists needs a tree" "$(result Back 7 8 --flat-lists)" "needs --output-tree"
same "none of those has started" "$(ctl workflow count)" "$count"
has "an output's name must be UTF-8 too" "$(result Writes)" "is not UTF-8; make the step rename it"
run_last() { ctl run lists.flow -p Last 1 "$@" 2>&1; }
has "--exclude applies to matches and their directories" "$(run_last '*/?.txt' --exclude b.txt --exclude other)" '["a.txt","é.txt"]'
has "and to expanded paths" "$(run_last "$PWD"/books/[ab].txt --exclude books/a.txt)" '["b.txt"]'
has "but it must leave something" "$(run_last '*.wav' --exclude 'caf*')" "--exclude leaves nothing of *.wav"

files() { (cd "$1" && find . -type f | LC_ALL=C sort | xargs); }
result Back 7 8 --key back --output-tree flat --flat-lists --output-dir side >/dev/null
same "--flat-lists gives each list one directory" "$(files flat)" "./all/7 ./all/8 ./parts/copies/7 ./parts/copies/8"
same "workflow start has --output-dir too" "$(cat side/7)" 7
ctl workflow wait back --output-tree named --flat-lists --name-by id >/dev/null
same "--name-by still names its lists" "$(files named)" "./all/7 ./all/8 ./parts/of-7/copies/7 ./parts/of-8/copies/8"
has "equal names are refused" "$(result Back 7 '*/a.txt' --output-tree twice --flat-lists)" "would have the path all/a.txt"
same "before anything is written" "$(files twice)" ""

has "--output-dir says that it numbers equal names" "$(result Back ./7 --output-dir numbered)" "numbered in their order, as in numbered/7-2"
has "a directory that cannot be created is refused with its cause" "$(result Back ./7 --output-dir 7)" "directory 7: File exists"
has "--args with a path names --set" "$(result Last 7 --args /dev/null)" "--set NAME=VALUE"
for words in 'books other' '[bo]*[sr]/' '--set folders=[bo]*[sr]'; do
	read -ra list <<<"$words"
	same "a list of directories takes $words" "$(result Folders "${list[@]}")" '["books","other"]'
done

mkdir -p raw/.clusterd-old && printf 'good\nbad\n' >raw/out && echo taken >raw/.clusterd-old/out
has "a download over an input warns" "$(result Main raw/out --output-dir raw)" "is kept as raw/.clusterd-old/out-2"
same "and loses nothing" "$(cat raw/out raw/.clusterd-old/out raw/.clusterd-old/out-2 | xargs)" "good taken good bad"
result Main raw/out --output-dir raw >/dev/null
result Main ./7 --output-dir raw >/dev/null
same "an equal input, or another file, is simply replaced" "$(files raw)" "./.clusterd-old/out ./.clusterd-old/out-2 ./out"
chmod 444 raw/out
result Main ./8 --output-dir raw >/dev/null
same "a read-only file is kept" "$(cat raw/out raw/.clusterd-old/out-3 | xargs)" "8 7"
mkdir later && printf 'fine\nbad\n' >later/out && result Main later/out --key later >/dev/null
has "a later download knows the inputs too" "$(ctl workflow wait later --output-dir later 2>&1)" "is kept as later/.clusterd-old/out"
echo other >later/out && ctl workflow wait later --output-dir later >/dev/null
same "and keeps nothing else" "$(cat later/out later/.clusterd-old/* | xargs)" "fine fine bad"
mkdir -p tree/deep && printf 'fine\nbad\n' >tree/deep/out && result Inside tree --key inside >/dev/null
ctl workflow wait inside --output-dir tree/deep >/dev/null 2>&1
same "it also keeps a file of a Directory argument" "$(cat tree/deep/out tree/deep/.clusterd-old/out | xargs)" "fine fine bad"
result Inside tree --key again >/dev/null
same "which the next upload leaves out" "$(sql "SELECT json_array_length(args, '\$.' || (SELECT key FROM json_each(args)) || '.files') FROM pi_instance WHERE key = 'again'")" 1

echo bad | tee books/a.txt >books/b.txt
output=$(ctl run lists.flow books/*.txt --keep-going --key partly --output-dir none 2>&1)
has "a failure downloads what has finished" "$output" "the files of 1 finished step are in none/partial"
same "by process and item" "$(files none)" "./partial/Check/é.txt/out"
has "the list has the file of the finished step" "$(ctl file list partly | grep -w out)" "$(sha256sum <books/é.txt | cut -c 1-64)"
for ref in 1 2; do has "--keep-going names failure $ref" "$output" "Check (call $ref) failed: exit code 1"; done
echo A >books/a.txt && echo B >books/b.txt
has "--resume has only the failed steps to do" "$(ctl run lists.flow books/*.txt --resume 2>&1)" "1 of 3 steps were reused"
stop_node
finish
