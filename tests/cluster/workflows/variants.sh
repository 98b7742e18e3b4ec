#!/bin/bash
# Runs examples/variants on three servers and an agent, and compares its files with those of the same programs in a shell.
#   variants.sh CLUSTERD CLUSTERCTL [SNAKEMAKE]    also compares them with Snakemake's
CLUSTERD=$1 CLUSTERCTL=$2 snakemake=${3:-}
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$(dirname "$0")/../lib/nodes.sh"
# shellcheck source=tests/cluster/lib/job_words.sh
. "$(dirname "$0")/../lib/job_words.sh"
installed bwa && installed samtools && installed bcftools || exit 77
cd "$work" || exit 1
cp -r "$here/../../../examples/variants" example

run_in_shell() ( # SAMPLE...
	mkdir -p shell && cd shell && cp ../data/genome.fa . && bwa index genome.fa || exit 1
	for id; do
		bwa mem -R "@RG\tID:$id\tSM:$id" genome.fa "../data/reads/$id.fastq" | samtools sort >"$id.bam"
	done
	bcftools mpileup --no-version -Ou -f genome.fa "${@/%/.bam}" | bcftools call --no-version -mv >variants.vcf
	printf '%s 12\n' "$@" >summary.txt # as many as were planted
)
prepare() { # SAMPLE...
	example/generate.py data "$@" || fail "no data was generated"
	run_in_shell "$@" 2>err || fail "the shell fails: $(cat err)"
	[ -z "$snakemake" ] || XDG_CACHE_HOME=$work "$snakemake" --cores 1 --snakefile "$here/../workflows/variants.smk" >err 2>&1 ||
		fail "Snakemake fails: $(cat err)"
}
# One line of the header has the path of the genome.
contents() { grep -hv '^##reference=' "$1/variants.vcf" "$1/summary.txt"; }
compare() { # WHAT
	for other in shell ${snakemake:+snakemake}; do same "$1: equal to $other" "$(contents out)" "$(contents "$other")"; done
	rm -r out
}
inputs=(data/genome.fa --sheet samples=data/samples.csv)
timeout=$((90 * slowness))s
run() { of w run example/variants.flow "${inputs[@]}" --output-dir out "$@" >/dev/null || fail "the pipeline fails"; }

# Steps inherit the node's PATH. This bwa delays the mapping while the file `hold` exists.
mkdir bin
cat >bin/bwa <<END
#!/bin/sh
while [ "\$1" = mem ] && [ -e "$work/hold" ]; do touch "$work/held"; sleep 0.05; done
exec $(command -v bwa) "\$@"
END
chmod +x bin/bwa
launch() { PATH=$work/bin:$PATH exec "${@:2}"; }

start a --expect 3
for name in b c; do start $name --expect 3 --join "$(address_of a)"; done
start w --role agent --join "$(address_of a)"
prepare ash birch cedar
until_true "three servers vote" voters_are 3 a
until_true "four nodes take work" capacity_is_known a 4
run
compare "three samples"

touch hold
id=$(of w workflow start Variants "${inputs[@]}") || fail "the pipeline does not start"
until_true "a sample is being mapped" test -e held
until_true "the servers have a leader" agree a b c
kill_member "$leader"
rm hold
of w workflow wait "$id" --output-dir out >/dev/null || fail "the pipeline fails without its leader"
compare "after the leader was killed"

resume() { # WHAT PROCESS...: the steps that must run
	run --resume
	same "$1 runs $(($# - 1)) steps" "$(value_of w "SELECT process FROM pi_call WHERE attempts > 0
		AND instance = (SELECT max(id) FROM pi_instance) ORDER BY ref" | xargs)" "${*:2}"
	compare "$1"
}
prepare ash birch cedar elm
resume "a fourth sample" Map Sort IndexBam CallVariants Summarize
sed -i 's/QUAL >= 20/QUAL >= 30/' example/summarize.sh
resume "a changed last script" Summarize
touch data/genome.fa data/reads/ash.fastq example/map.sh
resume "a touched file"
sed -i 's/256M/300M/' example/variants.flow
resume "more memory"
finish
