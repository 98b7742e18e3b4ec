"""The settings `script`, `stdin` and `prepare` on a real node, for steps with and without resources."""

import json
import os
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

from file_cluster import FileTest
from harness import CLUSTERCTL, can_sandbox, until
from test_code import op

# This command makes a program that prints the attached file, and counts its own runs in the log.
PREPARE = """echo preparing; cat; ls -A >"$CLUSTERD_PREPARED/saw"; mkdir "$CLUSTERD_PREPARED/bin"
printf '#!/bin/sh\\necho %s' "$(cat recipe)" >"$CLUSTERD_PREPARED/bin/tool"; chmod +x "$CLUSTERD_PREPARED/bin/tool"
"""


class Steps(FileTest):
    resources = ""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.root.chmod(0o755)  # Steps of other users must reach their environments.
        cls.node = cls.start("a", "--exec-slots", "4")
        cls.node.await_ready()
        os.chdir(cls.root)
        Path("data").write_text("content\n")
        Path("recipe").write_text("first")

    def flow(self, source, *arguments, code=0):
        Path("main.flow").write_text("import File\n" + source.replace("RESOURCES", f"retries = 0 {self.resources}"))
        done = self.node.ctl("run", "main.flow", *arguments)
        self.assertEqual(done.returncode, code, done.stderr)
        return done

    def last(self):
        return self.node.sql("SELECT max(id) FROM pi_instance")[0][0]

    def kept_output(self):
        return "".join(log.read_text() for path in self.environments() for log in path.glob("*/of-*.log"))

    def environments(self):
        return set(self.root.glob("a-volumes/.prepared/.steps/*"))

    def preparations(self):
        return self.run_ok("workflow", "logs", self.last()).count("preparing")

    def recreated(self):
        directory = Path(tempfile.mkdtemp(dir=self.root))
        self.run_ok("workflow", "recreate", self.last(), directory, "--call", 1)
        return subprocess.run([directory / "run.sh"], capture_output=True, text=True, check=True).stdout


class Stdin(Steps):
    def test_a_step_chooses_its_input(self):
        arguments = '{"one":{"file":".inputs/data"},"data":".inputs/data"}'
        for setting, expected in (("", arguments), ("stdin = arguments", arguments), ("stdin = none", ""),
                                  ("stdin = data", "content"), ("stdin = one.file", "content")):
            done = self.flow(f"""
                process Cat(one: {{file: File}}, data: File) -> Text {{
                  exec = ["cat"]  stdout = text  {setting}  RESOURCES
                }}
                workflow Main(data: File) -> Text {{ Cat({{file: data}}, data) }}""", "data")
            self.assertEqual(json.loads(done.stdout), expected)
            self.assertEqual(self.recreated().strip(), expected)

    def test_a_command_that_has_every_argument_gets_none(self):
        done = self.flow("""
            process Join(files: [File]) -> Text { exec = ["cat", ...files]  stdout = text  RESOURCES }
            process Leave() -> Text { script = "sleep 600 >/dev/null & disown; cat"  stdout = text  RESOURCES }
            workflow Main() -> [Text] { [Join([]), Leave()] }""")
        self.assertEqual((json.loads(done.stdout), done.stderr), (["", ""], ""))

    def test_a_script_has_its_parameters(self):
        done = self.flow('''
            process Show(sample: {id: Text, files: [File]}) -> Text {
              script = """
                echo "$sample_id" $(cat "${sample_files[@]}")
              """
              stdout = text  RESOURCES
            }
            workflow Main(data: File) -> Text { Show({id: "$(a)", files: [data, data]}) }''', "data")
        self.assertEqual(json.loads(done.stdout), "$(a) content content")
        self.assertEqual(self.recreated(), "$(a) content content\n")
        said = self.flow("""process Step() -> () { script = "true"  env = {PATH: "/nowhere"}  RESOURCES }
                            workflow Main() -> () { Step() }""", code=1).stderr
        self.assertIn("bash is not on the PATH of the node or image, and `script` needs it", said)

    def test_a_timeout_is_computed_for_each_attempt(self):
        source = """process Step(n: Number) -> Number {
                      script = "((CLUSTERD_ATTEMPT == 2)) || sleep 600; echo 2"  RESOURCES
                      timeout = if attempt == 1 { 100ms / n } else { 10m }  backoff = 1ms
                    }
                    workflow Main(n: Number) -> Number { Step(n) with {retries = RETRIES} }"""
        self.assertIn("timeout of 50 ms", self.flow(source.replace("RETRIES", "0"), "2", code=1).stderr)
        self.assertIn("cannot evaluate `timeout`", self.flow(source.replace("RETRIES", "0"), "0", code=1).stderr)
        self.assertEqual(self.flow(source.replace("RETRIES", "1"), "2").stdout, "2\n")


class Prepare(Steps):
    def use(self, script, settings="", count=1, prepare=PREPARE, code=0):
        return self.flow(f"""
            process Use(data: File, n: Number) -> Text {{
              prepare = {json.dumps(prepare)}  files = ["recipe"]
              exec = ["sh", "-ec", {json.dumps(script)}]  stdout = text  {settings}  RESOURCES
            }}
            workflow Main(data: File) -> [Text] {{ each n in {list(range(count))} {{ Use(data, n) }} }}""",
                         "data", code=code)

    def test_it_runs_once_for_each_hash(self):
        script = 'test "$HOME" = "$PWD"; echo $(tool) $(cat "$CLUSTERD_PREPARED/saw") $(wc -l) $PWD'
        results = [line.split() for line in json.loads(self.use(script, count=6).stdout)]
        self.assertEqual([result[:3] for result in results], [["first", "recipe", "1"]] * 6)
        self.assertEqual(len({result[3] for result in results}), 6)
        self.assertEqual(self.preparations(), 1)
        self.assertEqual(self.use("tool").stdout, '["first"]\n')
        self.assertEqual(self.preparations(), 0)
        Path("recipe").write_text("second")
        self.addCleanup(Path("recipe").write_text, "first")
        self.assertEqual(self.use("tool").stdout, '["second"]\n')
        self.assertEqual(self.recreated(), "second\n")

    def test_a_failure_inside_a_pipe_counts(self):
        self.assertIn("prepare failed with exit code 3", self.use("echo ran", prepare="(exit 3) | cat", code=1).stderr)

    def test_a_failure_shows_its_output_and_leaves_nothing_for_the_next_attempt(self):
        prepare = f'mkdir left "$CLUSTERD_PREPARED/left"; echo no such package; cat {self.root}/fixed'
        said = self.use("echo ran", prepare=prepare, code=1).stderr
        self.assertIn("no such package", said)
        self.assertIn("prepare failed with exit code 1", said)
        Path("fixed").touch()
        self.assertEqual(self.use("echo ran", prepare=prepare).stdout, '["ran"]\n')

    def test_the_output_of_a_failure_does_not_stay_on_the_node(self):
        self.use("true", prepare="echo unmasked; exit 1", code=1)
        self.assertEqual(self.kept_output(), "")

    def test_the_steps_that_waited_for_a_failure_do_not_repeat_it(self):
        waiters = 'grep -c -e "-> FLOCK .*:$(stat -c %i ../lock) " /proc/locks'
        runs = Path(tempfile.mkdtemp(dir=self.root)) / "runs"
        prepare = f'echo >>{runs}; until [ "$({waiters})" = 2 ]; do sleep 0.1; done; echo misspelt; exit 7'
        said = self.flow(f"""
            process Use(n: Number) -> () {{ prepare = {json.dumps(prepare)}  exec = ["true"]
                timeout = 20s  RESOURCES }}
            workflow Main() -> [()] {{ each n in range(3) {{ Use(n) }} }}""", "--keep-going", code=1).stderr
        self.assertEqual(runs.read_text(), "\n")
        for ref in (1, 2, 3):
            self.assertRegex(said, rf"Use \(call {ref}\) failed: exit code 7\W+misspelt")

    def test_isolated_steps_have_their_own_environments(self):
        if not can_sandbox():
            return
        script = 'tool; test -O "$CLUSTERD_PREPARED/saw"; touch "$CLUSTERD_PREPARED/x" && echo writable || :'
        kinds = [("sandbox = true", "first")] + [('user = "daemon"', "first\nwritable")] * (os.getuid() == 0)
        for settings, later in kinds:
            self.use(script, settings, count=3)
            self.assertEqual(self.preparations(), 1)
            self.assertEqual(json.loads(self.use(script, settings).stdout), [later])


class StdinWithResources(Stdin):
    resources = "cpu = 0.1"


class PrepareWithResources(Prepare):
    resources = "cpu = 0.1"


class Warnings(Steps):
    def test_those_of_children_are_printed_up_to_a_limit(self):
        self.flow("""
            process Find(n: Number) -> [File] { exec = ["true"]  output = f"{n}.*" }
            process Last(all: [[File]]) -> [File] { exec = ["true"]  output = "*.last" }
            workflow Main(ns: [Number]) -> [File] { Last(each n in ns { Find(n) }) }""", "[]")
        name = self.declare()
        worker = self.worker(name)
        parent = self.run_ok("workflow", "start", name).strip()
        worker.turn(op("start", 1, "Main", args={"ns": list(range(12))}))
        worker.turn(op("return", value=0))
        token = self.node.post("/v1/tokens", {"name": "app", "role": "app", "workflows": "*"})["token"]
        scoped = subprocess.run([CLUSTERCTL, "--address", self.node.line("endpoint"), "workflow", "wait", parent],
                                env={**os.environ, "CLUSTERD_TOKEN": token}, capture_output=True, text=True, check=True)
        for said in (self.node.ctl("workflow", "wait", parent).stderr, scoped.stderr):
            self.assertEqual(said.count("matches nothing"), 10)
            self.assertIn('Last: the pattern "*.last"', said)
            self.assertIn("has 3 more warnings", said)


class Environments(Steps):
    def test_a_pool_has_one_too(self):
        program = r"""while read -r call; do echo "${call%%,*},\"output\":\"$(tool)\"}"; done"""
        done = self.flow(f"""
            process Ask() -> Text {{
              prepare = {json.dumps(PREPARE)}  files = ["recipe"]  pool = ["sh", "-c", {json.dumps(program)}]
            }}
            workflow Main() -> Text {{ Ask() }}""")
        self.assertEqual(json.loads(done.stdout), "first")

    def test_only_unused_ones_are_deleted(self):
        def prepare(name, script="true"):
            before = self.environments()
            Path("main.flow").write_text(f"""
                process Step() -> () {{ prepare = ": {name}"  exec = ["sh", "-c", "{script}"]  cpu = 0.1 }}
                workflow Main() -> () {{ Step() }}""")
            self.run_ok("process", "register", "main.flow")
            self.run_ok("workflow", "start", "Main", *(["--wait"] if script == "true" else []))
            return until(lambda: [path for path in self.environments() - before if any(path.glob("*/ready"))])[0]

        def age(path, days):
            os.utime(path, (time.time() - days * 86400,) * 2)

        old, recent, used_again = prepare("old"), prepare("recent"), prepare("used again")
        age(used_again, 8)
        self.run_ok("workflow", "start", "Main", "--wait")
        self.flow("""
            process Step() -> () { prepare = "echo unmasked; sleep 100"  exec = ["true"]  timeout = 1s  RESOURCES }
            workflow Main() -> () { Step() }""", code=1)
        running = prepare("running", "sleep 300")
        for path, days in ((old, 8), (recent, 6), (running, 8)):
            age(path, days)
        self.node.kill()
        for file in ("endpoint", "http-endpoint"):
            (self.node.directory / file).unlink()
        type(self).node = self.start("a")
        self.node.await_ready()
        self.assertEqual([path.exists() for path in (old, recent, used_again, running)], [False, True, True, True])
        self.assertEqual(self.kept_output(), "")
        self.run_ok("workflow", "terminate", self.last())


class ComputedResources(Steps):
    def test_each_attempt_reserves_its_own_amounts(self):
        Path("main.flow").write_text('''import File
            process Step(data: File, n: Number) -> Text {
              script = """
                ((CLUSTERD_ATTEMPT > 1))
                while ((n == 1)) && [ ! -e RELEASE ]; do sleep 0.1; done
                echo $CLUSTERD_MEMORY_MB
              """
              cpu = n / 100  memory = data.size * 4M * attempt * n  stdout = text  backoff = 1ms
            }
            workflow Main(data: File) -> [Text] { [Step(data, 1), Step(data, 2), Step(data, 3) with {memory = 50M}] }
            '''.replace("RELEASE", str(self.root / "release")))
        self.run_ok("process", "register", "main.flow")
        instance = self.run_ok("workflow", "start", "Main", "data").strip()
        reserved = "SELECT reserved_cpu, reserved_memory FROM node_room"
        until(lambda: self.node.sql(reserved) == [[10, 64 << 20]])
        self.node.kill()
        for file in ("endpoint", "http-endpoint"):
            (self.node.directory / file).unlink()
        type(self).node = self.start("a")
        self.node.await_ready()
        until(lambda: self.node.sql("SELECT cpu, memory FROM workload") == [[10, 64 << 20]])
        (self.root / "release").touch()
        self.assertEqual(json.loads(self.run_ok("workflow", "wait", instance)), ["64", "128", "50"])
        self.assertEqual(self.node.sql("SELECT count(*) FROM task_request WHERE attempt < 0"), [[0]])


if __name__ == "__main__":
    unittest.main()
