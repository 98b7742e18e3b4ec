"""Edits random pipelines, their inputs, secrets and settings, and deletes and releases instances.

After each edit, a resumed run has the result of one without reuse, and does what its dry run has said.
In between, a tool on the host is upgraded during a run, and a second author runs other code under the same names.
SEEDS=FIRST-LAST chooses the pipelines.
"""

import json
import os
import random
import unittest
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from file_cluster import FileTest
from harness import until

EDITS = 10
SCRIPT = """{{ echo {0} "$LEVEL" "$WORD$tool" "$@"; shift; stat -c %a "$@"; cat "$@"; }} | md5sum | cut -c 1-{1} >out
echo out
"""
# The last stage also depends on the tool. The attempt that takes the file `hold` waits until `held` is gone.
TOOL = """read -r tool <{0}/tool
if mv {0}/hold {0}/held 2>/dev/null; then while [ -e {0}/held ]; do sleep 0.05; done; fi
"""


class Pipeline:
    def __init__(self, root, seed, author="p"):
        self.root, self.seed, self.dice = root / f"{author}{seed}", seed, random.Random(f"{author}{seed}")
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
        script = SCRIPT.format(self.dice.randrange(3), self.dice.choice([1, 32]))
        (self.root / f"{number}.sh").write_text(TOOL.format(self.root.parent) + script if number == 3 else script)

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

    def command(self, workflow="W"):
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
        lines += [f"workflow Fresh{self.seed}(samples: [File]) -> Json {{ W{self.seed}(samples) }}"]
        (self.root / "p.flow").write_text("\n".join(lines))
        samples = json.dumps([str(self.root / name) for name in self.samples])
        return "run", self.root / "p.flow", "-p", f"{workflow}{self.seed}", samples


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

    def upgrade(self, pipeline, *options):
        """A run with the old tool finishes after the one with the new tool, which may then be deleted or released."""
        pipeline.stages[3]["cache"] = pipeline.dice.choice(["", "cache = 1h"])
        command, rerun = pipeline.command(), ("--resume", "--rerun", f"S{pipeline.seed}x3")
        self.run_ok("process", "register", command[1])
        (self.root / "hold").touch()
        slow = self.run_ok("workflow", "start", *command[-2:], *rerun).strip()
        until((self.root / "held").exists)
        (self.root / "tool").write_text(f"{pipeline.dice.random()}\n")
        upgraded = self.run_ok(*command, *(options or rerun))
        path = f"/v1/instances/{self.last()}"
        self.node.ok(*pipeline.dice.choice([("GET", path), ("DELETE", path), ("POST", f"{path}/release")]))
        (self.root / "held").unlink()
        self.run_ok("workflow", "wait", slow)
        self.assertEqual(self.run_ok(*command, "--resume"), upgraded)

    def upgrade_with_rerun(self, pipeline, _):
        self.upgrade(pipeline)

    def upgrade_with_no_cache(self, pipeline, _):
        self.upgrade(pipeline, "--no-cache")

    def run_as_two_authors(self, pipeline, expected):
        """The first command opens its arguments when it has registered its file."""
        *command, samples = pipeline.command()
        os.mkfifo(pipeline.root / "args")
        with ThreadPoolExecutor() as threads:
            first = threads.submit(self.run_ok, *command, "--resume", "--args", pipeline.root / "args")
            with open(pipeline.root / "args", "w", encoding="utf-8") as args:
                self.run_ok(*Pipeline(self.root, pipeline.seed, "q").command(), "--resume")
                args.write(f'{{"samples": {samples}}}')
            self.assertEqual(first.result(), expected)

    def run_seed(self, seed):
        pipeline, kept, actions = Pipeline(self.root, seed), [], Counter()
        events = [self.upgrade_with_rerun, self.upgrade_with_no_cache, self.run_as_two_authors]
        for event in pipeline.dice.sample(events + [None] * (EDITS - len(events)), EDITS):
            command = pipeline.command()
            plan = self.rows(*command, "--resume", "--dry-run")
            resumed = self.run_ok(*command, "--resume")
            kept.append(self.last())
            self.check_plan(plan, self.node.get(f"/v1/instances/{kept[-1]}/calls")["items"])
            self.assertEqual(resumed, self.run_ok(*pipeline.command("Fresh"), "--no-cache"))
            self.node.ok("DELETE", f"/v1/instances/{self.last()}")
            actions.update(row["action"] for row in plan)
            if event:
                with self.subTest(event.__name__):
                    event(pipeline, resumed)
            self.edit(pipeline, kept)
        return actions

    def test_reuse_changes_no_result(self):
        first, last = map(int, os.environ.get("SEEDS", "1-2").split("-"))
        self.begin_cluster("n")
        (self.root / "tool").write_text("first\n")
        self.node.ok("PUT", "/v1/secrets/word", b"first word")
        actions = Counter()
        for seed in range(first, last + 1):
            with self.subTest(seed=seed):
                actions += self.run_seed(seed)
        print(dict(actions))
        self.assertEqual(set(actions), {"reuse", "run", "depends"})


if __name__ == "__main__":
    unittest.main()
