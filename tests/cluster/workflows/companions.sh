#!/bin/bash
# A file stays with its index in a step and in a download, and a download warns of what could be mixed up.
#   companions.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2034,SC2154 # variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2
# shellcheck source=/dev/null
. "$(dirname "$0")/../lib/node.sh"
cd "$work" || exit 1

start_node
cat >samples.flow <<'END'
import File
import Directory
type Sample = {bam: File, bai: File, qc: Directory}
process Align(id: Text) -> Sample {
  exec = ["sh", "-c", "echo $0 >s.bam; echo ${#0} >s.bam.bai; mkdir -p qc/logs; touch qc/logs/$0; echo $1", id,
          "{\"bam\":\"s.bam\",\"bai\":\"s.bam.bai\",\"qc\":\"qc\"}"]
}
process Merge(all: [Sample]) -> Text {
  exec = ["sh", "-c", "for f; do cat $f $f.bai; done | xargs", "sh", ...each s in all { s.bam }]  stdout = text
}
workflow Main(ids: [Text]) -> {aligned: [Sample], merged: Text} {
  all = each id in ids { Align(id) }
  {aligned: all, merged: Merge(all)}
}
END
run() { { ctl run samples.flow "$@" >result; } 2>&1 || echo failed; }

said=$(run '["a", "b", "cc"]' --output-dir flat)
has "a step finds each index beside its file" "$(cat result)" '"a 1 b 1 cc 2"'
has "numbering warns when it separates them" "$said" "flat/s.bam-2.bai belongs to flat/s-2.bam"
same "and of nothing else" "$(wc -l <<<"$said")" 2
same "a tree needs no warning" "$(run '["a", "b", "cc"]' --output-tree tree)" ""
same "it keeps the names" "$(cat tree/aligned/2/{s.bam,s.bam.bai,qc/logs/cc} | xargs)" "cc 2"
same "a download can be repeated" "$(ctl workflow wait 1 --output-tree tree 2>&1 >/dev/null)" ""

said=$(run '["b"]' --output-dir flat --output-tree tree)
has "a directory with other entries is named" "$said" "such as flat/qc/logs/a"
has "and so is a series that continues" "$said" "flat/s-2.bam is not part of this result"
has "also in a tree" "$said" "tree/aligned has entries that are not part"
same "nothing is deleted" "$(cat flat/s.bam flat/qc/logs/a flat/s-3.bam tree/aligned/2/s.bam | xargs)" "b cc cc"

cat >unpaired.flow <<'END'
import File
process Use(all: [File]) -> () { exec = ["true"] }
workflow Unpaired(all: [File]) -> [File] { all after Use(all) }
END
warning="several files s.bam, and s.bam.bai may lie beside the wrong one"
has "a download warns if it cannot pair them" "$(ctl run unpaired.flow --output-dir unpaired \
	'["tree/aligned/0/s.bam", "tree/aligned/2/s.bam", "tree/aligned/2/s.bam.bai"]' 2>&1)" "$warning"
has "and so does the log of a step" "$(ctl workflow logs 4 2>&1)" "$warning"
cat >in_job.flow <<'END'
import File
job use { parameters = {all: [File]}  exec = ["true"] }
process UseInJob(all: [File]) -> () { job = use }
workflow InJob(all: [File]) -> () { UseInJob(all) }
END
ctl run in_job.flow '["tree/aligned/0/s.bam", "tree/aligned/2/s.bam", "tree/aligned/2/s.bam.bai"]' >/dev/null || fail "no job"
has "and that of a job" "$(ctl workflow logs 5 2>&1)" "$warning"
stop_node
finish
