"""Edits random pipelines, their inputs, secrets and settings, and deletes and releases instances.

After each edit, a resumed run has the result of one without reuse, and does what its dry run has said.
SEEDS=FIRST-LAST chooses the pipelines.
"""

import json
import os
import random
import unittest
from collections import Counter

from file_cluster import FileTest

EDITS = 10
SCRIPT = """{{ echo {0} "$LEVEL" "$WORD" "$@"; shift; stat -c %a "$@"; cat "$@"; }} | md5sum | cut -c 1-{1} >out
echo out
"""


class Pipeline:
    def __init__(self, root, seed):
        self.root, self.seed, self.dice = root / f"p{seed}", seed, random.Random(seed)
        self.root.mkdir()
        self.stages = [{} for _ in range(4)]
        self.samples = []
        for number in range(len(self.stages)):
            for edit in (self.edit_script, self.edit_command, self.edit_runner, self.edit_limits, self.edit_wiring):
                edit(number)
        self.edit_samples(0)
        self.edit_samples(0)

    def edit_script(self, number):
        """With a short output, different inputs sometimes give the same result."""
        (self.root / f"{number}.sh").write_text(SCRIPT.format(self.dice.randrange(3), self.dice.choice([1, 32])))

    def edit_command(self, number):
        secret = self.dice.choice(["", 'secrets = {WORD: "word"}'])
        self.stages[number]["command"] = (
            f'exec = ["sh", "{number}.sh", "{self.dice.randrange(2)}", ...inputs]  files = ["{number}.sh"]'
            f'  env = {{LEVEL: "{self.dice.randrange(2)}"}}  {secret}')

    def edit_runner(self, number):
        self.stages[number]["in_job"] = self.dice.random() < 0.3
        self.stages[number]["cache"] = self.dice.choice(["", "", "", "cache = 1h", "cache = 1h", "cache = false"])

    def edit_limits(self, number):
        self.stages[number]["limits"] = self.dice.choice(["", "retries = 5", "cpu = 0.1", "memory = 200M"])

    def edit_wiring(self, number):
        one, other = (f"S{self.seed}x{self.dice.randrange(3)}([v{self.dice.randint(0, number)}, v{number}])"
                      for _ in range(2))
        self.stages[number]["call"] = self.dice.choice(
            [one, one, f"if v{number}.size > 2 {{ {one} }} else {{ {other} }}", f"try {one} else _ -> v0"])

    def edit_samples(self, _):
        name = self.dice.choice("abc")
        (self.root / name).write_text(str(self.dice.randrange(2)))
        self.samples = [*self.samples[-2:], name]

    def edit_input(self, _):
        path = self.root / self.dice.choice(self.samples)
        path.write_text(str(self.dice.randrange(2)))
        path.chmod(self.dice.choice([0o644, 0o755]))

    def command(self):
        lines = ["import File"]
        for number, stage in enumerate(self.stages):
            name, runner = f"{self.seed}x{number}", f"{stage['command']}  {stage['limits']}"
            if stage["in_job"]:
                lines.append(f"job j{name} {{ parameters = {{inputs: [File]}}  {runner} }}")
                runner = f"job = j{name}"
            lines.append(f"process S{name}(inputs: [File]) -> File {{ {runner}  stdout = text  {stage['cache']} }}")
        lines += [f"workflow W{self.seed}(samples: [File]) -> {{ends: [File], all: File}} {{",
                  "ends = each v0 in samples limit 2 {"]
        lines += [f"v{number + 1} = {stage['call']}" for number, stage in enumerate(self.stages[:3])]
        lines += ["v3 }", f"all = S{self.seed}x3(ends)", "{ends: ends, all: all} }"]
        (self.root / "p.flow").write_text("\n".join(lines))
        return "run", self.root / "p.flow", json.dumps([str(self.root / name) for name in self.samples])


class Generated(FileTest):
    def last(self):
        return self.node.sql("SELECT max(id) FROM pi_instance")[0][0]

    def edit(self, pipeline, kept):
        dice = pipeline.dice
        choice = dice.choice([name for name in dir(pipeline) if name.startswith("edit_")] + ["secret", "drop", "drop"])
        if choice == "secret":
            if dice.random() < 0.5:
                self.node.ok("DELETE", "/v1/secrets/word")
            self.node.ok("PUT", "/v1/secrets/word", f"word {dice.random()}".encode())
        elif choice != "drop":
            getattr(pipeline, choice)(dice.randrange(4))
        elif kept:
            path = f"/v1/instances/{kept.pop(dice.randrange(len(kept)))}"
            self.node.ok(*dice.choice([("DELETE", path), ("POST", f"{path}/release")]))

    def check_plan(self, plan, calls):
        def identify(action, row):
            return action, row["process"], json.dumps(row["args"])

        done = Counter(identify("reuse" if call["reused_from"] else "run", call) for call in calls)
        promised = Counter(identify(row["action"], row) for row in plan if row["action"] != "depends")
        self.assertEqual(promised - done, Counter())
        rest = Counter(process for _, process, _ in (done - promised).elements())
        for row in plan:
            if row["action"] == "depends":
                rest[row["process"]] -= row["calls"] or rest[row["process"]]
        self.assertFalse(any(rest.values()), (rest, plan))

    def run_seed(self, seed):
        pipeline, kept, actions = Pipeline(self.root, seed), [], Counter()
        for _ in range(EDITS):
            command = pipeline.command()
            plan = self.rows(*command, "--resume", "--dry-run")
            resumed = self.run_ok(*command, "--resume")
            kept.append(self.last())
            self.check_plan(plan, self.node.get(f"/v1/instances/{kept[-1]}/calls")["items"])
            self.assertEqual(resumed, self.run_ok(*command, "--no-cache"))
            self.node.ok("DELETE", f"/v1/instances/{self.last()}")
            actions.update(row["action"] for row in plan)
            self.edit(pipeline, kept)
        return actions

    def test_reuse_changes_no_result(self):
        first, last = map(int, os.environ.get("SEEDS", "1-2").split("-"))
        self.begin_cluster("n")
        self.node.ok("PUT", "/v1/secrets/word", b"first word")
        actions = Counter()
        for seed in range(first, last + 1):
            with self.subTest(seed=seed):
                actions += self.run_seed(seed)
        print(dict(actions))
        self.assertEqual(set(actions), {"reuse", "run", "depends"})


if __name__ == "__main__":
    unittest.main()
