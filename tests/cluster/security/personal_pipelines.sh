#!/bin/bash
# Two people run pipelines with the same names, each as their own Unix user, and nobody else can change them.
#   personal_pipelines.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the steps; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
[ "$(id -u)" = 0 ] || { echo "skipped: only root can become other users" && exit 77; }
cd "$work" && chmod 755 . || exit 1
start_node --http off
as() { "$CLUSTERCTL" --address "$(head -n 1 "$data/endpoint")" --token-file "$1.token" --timeout $((60 * slowness))s "${@:2}" 2>&1; }
for user in daemon bin root; do
	ctl token create $user --role submit --user $user >$user.token
	cat >$user.flow <<END
import File
process Align(reads: File) -> File { retries = 0  output = "out"
  exec = ["sh", "-c", "echo log of $user >&2; test -e \${1#hidden}.ready && echo code of $user as \$(id -un) with \$(cat \$0) >out", reads,
    "hidden$work/$user"] }
process Count() -> Text { cpu = 0.1  exec = ["id", "-un"]  stdout = text  retries = 0 }
workflow Main(reads: File) -> File { Align(reads) }
workflow Large() -> Text { Count() }
END
done
ctl token create writer --role write >writer.token
echo reads >reads.txt

has "the first pipeline fails" "$(as daemon run daemon.flow -p Main --key mine reads.txt)" "Align"
touch bin.ready daemon.ready
as bin run bin.flow -p Main --key mine reads.txt --output-dir second >out || fail "the second fails: $(cat out)"
same "the second has the same names" "$(cat second/out)" "code of bin as bin with reads"
as daemon workflow retry mine >/dev/null
as daemon workflow wait mine --output-dir first >out || fail "the retry fails: $(cat out)"
same "the retry runs the first one's own process" "$(cat first/out)" "code of daemon as daemon with reads"
has "its logs can be read" "$(as daemon workflow logs mine)" "log of daemon"
rm daemon.ready
as daemon run daemon.flow -p Main --resume reads.txt >out || fail "--resume runs the step again: $(cat out)"
has "a step with resources runs as its user too" "$(as bin run bin.flow -p Large)" '"bin"'

mkdir -m 700 private && echo genome >private/genome && chown -R bin private
cat >paths.flow <<'END'
import File
import Path
process Read(genome: Path) -> File { exec = ["cat", genome]  stdout = file  output = "copy"  retries = 0 }
process Fail(copy: File) -> File { exec = ["false"]  retries = 0 }
process Again(copy: File) -> File { exec = ["cat", copy]  stdout = file  output = "again" }
workflow Paths(genome: Path) -> File { Fail(Again(Read(genome))) }
END
as bin run paths.flow private/genome --output-dir paths >out
has "a failed run names its partial results" "$(cat out)" "are in paths/partial"
same "a person's step reads that person's Path, and its result survives a failure" "$(cat paths/partial/Again/genome/again)" genome
same "a person is advised no option that the token excludes" "$(sed -n 's/^To examine the step: .* DIR //p' out)" "--call 3"
failed=$(sed -n 's/.*workflow recreate \([0-9]*\) DIR --call N.*/\1/p' out)
has "the advice for the other files lists the calls" "$(as bin workflow history "$failed")" Again
as bin workflow recreate "$failed" inputs --call 2 >out || fail "the advice fails: $(cat out)"
same "and fetches them" "$(find inputs -name copy -exec cat {} +)" genome
has "a person cannot keep what only an admin can fetch" "$(as bin workflow start Large --keep-failed)" "--keep-failed"
for path in private/genome "{\"path\": \"$work/private/"{genome,absent}'", "name": "a", "size": 1, "modified": "1"}'; do
	has "another's step learns nothing of $path" "$(as daemon run paths.flow "$path")" ": Permission denied; it must be"
done

id=$(sql "SELECT id FROM pi_instance WHERE key = 'user-daemon~mine'")
has "another person cannot read it" "$(as bin workflow logs "$id")" "$id"
same "nor find it" "$(as bin sql "SELECT count(*) FROM pi_instance WHERE id = $id" | tail -n 1 | xargs)" 0
has "nor download its result" "$(as bin file get "$(sha256sum <first/out | cut -c 1-64)")" "there is no file with the hash"
has "write cannot start it" "$(as writer --namespace user-daemon workflow start Large)" "permission denied"
has "nor fork it" "$(as writer workflow fork "$id")" "permission denied"
has "nor register in its namespace" "$(as writer --namespace user-daemon process register bin.flow)" "permission denied"
has "no step runs as root" "$(as root run root.flow -p Large)" "cannot run as root"
for setting in 'user = "nobody"' 'trusted = true'; do
	echo "process P() -> () { exec = [\"true\"] $setting }" >refused.flow
	has "a person cannot set $setting" "$(as bin process register refused.flow)" "runs as that user"
done
echo 'job j { exec = ["true"] }' >refused.flow
has "nor run a job" "$(as bin job run refused.flow)" "has no jobs"
has "nor take a high priority" "$(as bin workflow start Large --priority 51)" "priorities above 50"
ctl namespace delete user-bin --yes 2>out || fail "a person's namespace is not deleted: $(cat out)"
has "its definitions go with it" "$(as bin workflow start Large)" "there is no workflow"
has "and the person can begin again" "$(as bin run bin.flow -p Large)" '"bin"'
finish
