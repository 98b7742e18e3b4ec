# The Snakefile of snakemake_profile.sh. It knows nothing of clusterd.
rule total:
    input: expand("out/{n}.txt", n=range(1, 5))
    output: "out/total"
    shell: "cat {input} | sha256sum >{output}"

rule part:
    output: "out/{n}.txt"
    threads: 2
    resources: mem_mb=500
    shell:
        "touch began{wildcards.n}; until [ -e go ]; do sleep 0.2; done; "
        "(seq {wildcards.n}000; echo {threads} $OMP_NUM_THREADS {resources.mem_mb}) >{output}"

rule broken:
    output: "broken.txt"
    shell: "echo no such sample >&2; exit 3"

rule endless:
    output: "endless.txt"
    shell: "echo $$ >endless.pid; exec sleep 600"

rule wide:
    output: "wide"
    threads: 16
    shell: "echo $HOME >{output}"
