"""Edits the inputs, shared paths, scripts and sheet of a pipeline at random, and releases its files.

After each edit, `--resume` gives the bytes of a fresh run, and runs exactly the steps that a model expects: those with
new inputs, the one that names a file of the node, and those whose deleted files another such step needs.
SEEDS=FIRST-LAST chooses the edits.
"""

import hashlib
import json
import os
import random
import unittest
from collections import Counter

from file_cluster import FileTest

EDITS = 8
SCRIPT = '{{ echo {0}; for input in {1}; do find "$input" -type f | sort | xargs cat; done; }} | md5sum'
PARAMETERS = {"Index": "genome: Path", "Note": "genome: Path", "Align": "reads: File, index: File",
              "Call": "aligned: File, panel: Path, note: File", "Plot": "calls: File",
              "Report": "plot: File, other: File", "Merge": "reports: [File]"}


class Pipeline:
    def __init__(self, root, seed):
        self.root, self.seed, self.dice = root / f"s{seed}", seed, random.Random(seed)
        (self.root / "panel0" / "deep").mkdir(parents=True)
        (self.root / "panel1").mkdir()
        self.clock = 0
        for name in ("genome", "note", "panel0/deep/a", "panel1/a", "a", "b", "c", "d"):
            self.write(name)
        self.scripts = dict.fromkeys(PARAMETERS, 0)
        self.other = self.dice.choice(["aligned", "calls", "plot"])
        self.limit = self.dice.choice(["", "limit 1"])
        self.rows = {"a": "panel0", "b": "panel1"}
        self.known, self.calls = set(), []

    def write(self, name):
        """Every content is new, and has the same size."""
        self.clock += 1
        (self.root / name).write_text(f"{self.seed:6} {self.clock:6}\n")
        os.utime(self.root / name, ns=(self.clock, self.clock))

    def edit_input(self):
        self.write(self.dice.choice(list(self.rows)))

    def edit_shared(self):
        self.write(self.dice.choice(["genome", "note", "panel0/deep/a", "panel1/a", "panel1/b"]))

    def edit_script(self):
        self.scripts[self.dice.choice(list(self.scripts))] += 1

    def edit_sheet(self):
        name = self.dice.choice("abcd")
        if self.rows.pop(name, None) is None or not self.rows:
            self.rows[name] = self.dice.choice(["panel0", "panel1"])

    def edit_nothing(self):
        pass

    def command(self, workflow):
        lines = ["import File", "import Path"]
        for name, parameters in PARAMETERS.items():
            words = " ".join(f'"${{{part.split(":")[0]}[@]}}"' for part in parameters.split(", "))
            script = SCRIPT.format(f"{self.seed}{name}{self.scripts[name]}",
                                   f"{self.root}/note" if name == "Note" else words)
            lines.append(f'process {name}({parameters}) -> File {{ script = """\n{script}\n"""\n'
                         'stdout = file  output = "out"  retries = 0 }')
        lines.append(f"""workflow {workflow}{self.seed}(genome: Path, rows: [{{reads: File, panel: Path}}]) -> File {{
              index = Index(genome)
              note = Note(genome)
              Merge(each row in rows {self.limit} {{
                aligned = Align(row.reads, index)
                calls = Call(aligned, row.panel, note)
                plot = Plot(calls)
                Report(plot, {self.other}) }}) }}""")
        (self.root / "p.flow").write_text("\n".join(lines))
        (self.root / "rows.csv").write_text("reads,panel\n" + "".join(f"{a},{b}\n" for a, b in self.rows.items()))
        return "run", self.root / "p.flow", self.root / "genome", "--sheet", f"rows={self.root}/rows.csv"

    def read(self, name):
        path = self.root / name
        return "".join(file.read_text() for file in sorted([path, *path.rglob("*")]) if file.is_file())

    def call(self, name, *inputs):
        text = f"{self.seed}{name}{self.scripts[name]}\n{''.join(inputs)}"
        output = f"{hashlib.md5(text.encode()).hexdigest()}  -\n"
        self.calls.append((name, inputs, output))
        return output

    def expect(self, stored):
        """Returns the result, and the processes of the calls that must run."""
        self.calls, reports = [], []
        index, note = self.call("Index", self.read("genome")), self.call("Note", self.read("note"))
        for reads, panel in self.rows.items():
            made = {"aligned": self.call("Align", self.read(reads), index)}
            made["calls"] = self.call("Call", made["aligned"], self.read(panel), note)
            made["plot"] = self.call("Plot", made["calls"])
            reports.append(self.call("Report", made["plot"], made[self.other]))
        result = self.call("Merge", *reports)
        needed, running = {result}, Counter()
        for name, inputs, output in reversed(self.calls):
            is_deleted = hashlib.sha256(output.encode()).hexdigest() not in stored
            if name == "Note" or output not in self.known or (output in needed and is_deleted):
                running[name] += 1
                needed.update(inputs)
            self.known.add(output)
        return result, running


class Generated(FileTest):
    def run_seed(self, seed):
        pipeline, stored = Pipeline(self.root, seed), set()
        edits = [getattr(pipeline, name) for name in dir(pipeline) if name.startswith("edit_")]
        for _ in range(EDITS):
            result, running = pipeline.expect(stored)
            release = ["--release-files"] if pipeline.dice.random() < (0, 0.7, 1)[seed % 3] else []
            resumed = json.loads(self.run_ok(*pipeline.command("Resumed"), "--resume", *release))
            self.assertEqual(resumed["sha256"], hashlib.sha256(result.encode()).hexdigest())
            ran = self.node.sql("SELECT process FROM pi_call WHERE attempts > 0"
                                " AND instance = (SELECT max(id) FROM pi_instance)")
            self.assertEqual(Counter(row[0] for row in ran), running)
            self.assertEqual(json.loads(self.run_ok(*pipeline.command("Fresh"))), resumed)
            self.node.ok("DELETE", f"/v1/instances/{self.node.sql('SELECT max(id) FROM pi_instance')[0][0]}")
            stored = self.delete_released()
            pipeline.dice.choice(edits)()

    def test_resume_repeats_only_what_it_must(self):
        first, last = map(int, os.environ.get("SEEDS", "1-2").split("-"))
        self.node = self.add("a")
        self.node.await_ready()
        for seed in range(first, last + 1):
            with self.subTest(seed=seed):
                self.run_seed(seed)


if __name__ == "__main__":
    unittest.main()
