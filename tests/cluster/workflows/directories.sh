#!/bin/bash
# Directories, permissions and equal names, through exec, a pool, a job and `worker run`.
#   directories.sh CLUSTERD CLUSTERCTL
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
cd "$work" || exit 1
umask 022
start_node --exec-slots 4

cat >tree.flow <<'E'
import File
import Directory
process Copy(d: Directory) -> Directory { exec = ["sh", "-c", "cp -r \"$0\" copy && echo copy/", d]  stdout = text }
job copy { type = batch  parameters = {d: Directory}  exec = ["sh", "-c", "cp -r \"$0\" copy && echo copy", d]  retries = 0 }
process InJob(d: Directory) -> Directory { job = copy  stdout = text }
process InPool(d: Directory) -> Directory {
  pool = ["python3", "-c", "import json, sys\nfor l in sys.stdin:\n c = json.loads(l); print(json.dumps({'call': c['call'], 'output': c['input']['d']}))"]
}
process Make(script: Text) -> Directory { exec = ["sh", "-c", f"mkdir d; {script}; echo d"]  stdout = text  retries = 0 }
process Run(tool: File, inputs: [File], extra: File?) -> [Text] { exec = [tool, ...inputs, ...extra]  stdout = lines }
process InWorker(d: Directory) -> Directory
workflow Round(d: Directory) -> Directory { InWorker(InPool(InJob(Copy(d)))) }
workflow Made(script: Text) -> Directory { Make(script) }
workflow Tool(tool: File, inputs: [File], extra: File?) -> [Text] { Run(tool, inputs, extra) }
workflow Forged(name: Text) -> Directory { InJob({name: name, files: []}) }
E
ctl process register tree.flow >/dev/null || fail "tree.flow is refused"
"$CLUSTERCTL" --data-dir "$data" worker run -p InWorker -- sed -un 's/"input":{"d":\("[^"]*"\)}/"output":\1/p' 2>worker.log &
listing() { (cd "$1" && find . -printf '%p %y %m\n' | sort && find . -type f -exec sha256sum {} + | sort); }

mkdir -p 'in/a b/deep' in/void/inner one two hollow
echo data >'in/a b/deep/x'
: >in/.hidden
echo key >in/key
chmod 600 in/key
# shellcheck disable=SC2016
printf '#!/bin/sh\nfor f; do cat "$f" "$f.idx" 2>/dev/null | paste -sd+; done\n' >in/tool
chmod 755 in/tool
ctl run tree.flow -p Round in --output-dir out >/dev/null
same "a tree keeps its files, empty directories and permissions" "$(listing out/copy)" "$(listing in)"
ctl snapshot save --with-files backup.db >/dev/null 2>&1
same "a backup finds the files of a directory" "$(find backup.db* -name "$(sha256sum <in/key | cut -c1-64)" | wc -l)" 1
same "an empty directory" "$(ctl workflow start Round hollow --wait)" '{"name":"copy","files":[],"empty":[]}'

echo 1 >one/x
echo i1 >one/x.idx
echo 2 >two/x
echo i2 >two/x.idx
same "a File can be run, and pairs with equal names stay apart" \
	"$(ctl workflow start Tool in/tool '["one/x","one/x.idx","two/x","two/x.idx"]' --wait)" '["1+i1","i1","2+i2","i2"]'

made() { ctl workflow start Made "$1" --wait 2>&1; }
has "a link inside is followed" "$(made 'echo a >f; ln -s ../f d/l')" '"path":"l"'
has "a link to a directory outside" "$(made "ln -s $work/one d/l")" 'd/l: it leads outside the working directory'
has "a link to a file outside" "$(made "ln -s $work/one/x d/l")" 'leads outside the working directory'
has "a cycle of links" "$(made 'ln -s . d/l')" 'cannot return a file'
has "a pipe" "$(made 'mkfifo d/p')" 'neither a regular file nor a directory'
has "a file in place of the directory" "$(made 'rmdir d; touch d')" 'd: Not a directory'
has "too many entries" "$(made '(cd d; seq 5001 | xargs touch)')" 'more than 5000 entries'
has "a missing argument" "$(ctl workflow start Round none 2>&1)" 'none: No such file'
has "an invalid value fails its job" "$(ctl workflow start Forged .. --wait 2>&1)" 'invalid name'
finish
