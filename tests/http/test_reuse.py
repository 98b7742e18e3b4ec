"""Reuse on a real node: the ways to ask for it, where it is shown, and the dry run."""

import json
import os
import pty
import re
import subprocess
import unittest

from file_cluster import FileTest
from harness import CLUSTERCTL, until
from test_code import op

PROCESSES = """import File
process Salt(file: File, note: Text = "") -> File {
  exec = ["sh", "-c", "cat $0 /proc/sys/kernel/random/uuid >out && echo out", file]  stdout = text  retries = 0
}
process Join(files: [File]) -> File { exec = ["sh", "-c", "cat $@ >all && echo all", "sh", ...files]  stdout = text }
process Size(file: File) -> Number { exec = ["stat", "-c", "%s", file] }
process Draw() -> Text { exec = ["cat", "/proc/sys/kernel/random/uuid"]  stdout = text  cache = 1h }
"""


class Reuse(FileTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.node = cls.start("a")
        cls.node.await_ready()
        os.chdir(cls.root)
        (cls.root / "processes.flow").write_text(PROCESSES)
        assert cls.node.ctl("process", "register", "processes.flow").returncode == 0

    def write(self, body, more="", result="File"):
        self.name = self.id().split(".")[-1].title().replace("_", "")
        self.command = ("run", f"{self.name}.flow", self.name)
        (self.root / self.name).write_text(self.name)
        text = f"import File\n{more}\nworkflow {self.name}(file: File) -> {result} {{ {body} }}\n"
        (self.root / f"{self.name}.flow").write_text(text)

    def last(self):
        return self.node.sql("SELECT max(id) FROM pi_instance")[0][0]

    def ran(self, *options):
        """Runs the workflow, and returns the processes that were not reused."""
        self.result = json.loads(self.run_ok(*self.command, *options))
        calls = self.node.get(f"/v1/instances/{self.last()}/calls?kind=process")["items"]
        self.assertEqual([call["attempts"] for call in calls], [int(not call["reused_from"]) for call in calls])
        return [call["process"] for call in calls if not call["reused_from"]]

    def plan(self, *options):
        rows = self.rows(*self.command, "--dry-run", *options)
        self.reasons = [row["reason"] for row in rows]
        return [(row["action"], row["process"], row["calls"]) for row in rows]

    def test_replicates_keep_their_places(self):
        self.write("Join([Salt(file), Salt(file), Salt(file)])")
        self.assertEqual(len(self.ran()), 4)
        first, result = self.last(), self.result
        self.assertEqual((self.ran("--resume"), self.result), ([], result))
        self.assertIn(f"reused from workflow {first}, call 4", self.run_ok("workflow", "show", self.last()))
        self.assertEqual(self.rows("workflow", "show", self.last())[0]["calls"][3]["reused_from"],
                         {"instance": first, "ref": 4})
        events = self.node.get(f"/v1/instances/{self.last()}/history?kind=reused")["items"]
        self.assertEqual([event["detail"]["source_instance"] for event in events], [first] * 4)
        self.assertEqual(self.ran("--resume", "--rerun", "Join"), ["Join"])
        self.assertEqual(len(self.ran("--resume", "--rerun", "Join", "--rerun", "Salt")), 4)

    def test_rerun_outdates_results_even_if_it_does_not_replace_them(self):
        self.write("[Salt(file), Slow(file), Join([file])]", "process Slow = Salt { timeout = 2h }", "[File]")
        self.ran()
        self.run_ok("workflow", "start", self.name, self.name, "--rerun", "Salt", "--delay", "1h")
        self.run_ok("workflow", "cancel", self.last())
        self.plan("--resume")
        self.assertEqual(self.reasons[1:], ["an earlier --rerun has outdated its result"] * 2)
        self.assertEqual([self.ran("--resume"), self.ran("--resume")], [["Salt", "Slow"], []])

    def test_lost_file_is_computed_again(self):
        self.write("Salt(file)")
        self.ran()
        (self.node.directory / "programs" / self.result["sha256"]).unlink()
        self.assertEqual(self.ran("--resume"), ["Salt"])

    def test_a_step_in_doubt_waits_until_its_released_file_is_known_to_be_needed(self):
        """Each run of Salt writes other bytes, so the second one must run whenever the first does."""
        self.write("Join([Join([Join([Salt(file), Same(file)])]), Join([Salt(file)])])", f"""
            process Same(file: File) -> File {{
              exec = ["cat", "{self.root}/same"]  stdout = file  output = "same" }}""")
        (self.root / "same").write_text("first")
        self.ran("--release-files")
        first = self.result
        self.delete_released()
        self.assertEqual((self.ran("--resume", "--release-files"), self.result), (["Same"], first))
        self.delete_released()
        (self.root / "same").write_text("second")
        self.assertCountEqual(self.ran("--resume"), ["Same"] + ["Salt"] * 2 + ["Join"] * 4)

    def test_cache_needs_no_option_and_a_fork_runs_again(self):
        self.write("Draw()", result="Text")
        self.assertEqual([self.ran(), self.ran(), self.ran("--no-cache")], [["Draw"], [], ["Draw"]])
        fork = self.run_ok("workflow", "fork", self.last(), "--from", 1).strip()
        self.assertNotEqual(json.loads(self.run_ok("workflow", "wait", fork)), self.result)

    def test_options_without_effect_are_reported(self):
        self.write("Size(file)", "process Long = Draw { cache = 30d }", "Number")
        warnings = self.node.ctl(*self.command, "--resume").stderr
        self.assertIn(f"no step of {self.name} can be resumed", warnings)
        self.assertIn("the `cache` of Long is longer", warnings)
        for options in ((), ("--dry-run",)):
            self.assertIn("calls no process", self.node.ctl(*self.command, "--rerun", "Salt", *options).stderr)
        self.ran("--key", "once")
        self.assertIn("about reusing results", self.node.ctl(*self.command, "--key", "once", "--no-cache").stderr)

    def test_progress_counts_reused_steps(self):
        self.write('(Salt(file), signal("go") as Json)', result="File * Json")
        self.ran("--key", "first", "--signal", "go", "--signal-value", "1")
        reader, terminal = pty.openpty()
        seen = bytearray()
        command = [CLUSTERCTL, "--data-dir", self.node.directory, *self.command, "--resume"]
        with subprocess.Popen(command, stderr=terminal) as client:
            try:
                until(lambda: seen.extend(os.read(reader, 4096)) or b"done, 1 reused" in seen)
            finally:
                client.kill()

    def test_dry_run_only_reads(self):
        self.write('Join([Salt(file), Salt(file, "/data/db"), if Size(file) > 0 { Join([file]) } else { file }])')
        (self.root / "token").touch(0o600)
        (self.root / "token").write_text(self.node.post("/v1/tokens", {"name": "reader", "role": "read"})["token"])
        counts = "SELECT (SELECT count(*) FROM unit), (SELECT count(*) FROM stored_file), count(*) FROM pi_instance"
        before = self.node.sql(counts)
        command = [CLUSTERCTL, "--address", self.node.line("endpoint"), "--token-file", "token", *self.command]
        self.assertIn(b"0 to reuse, 3 to run", subprocess.check_output([*command, "--resume", "--dry-run"]))
        self.assertEqual(self.node.sql(counts), before)
        self.ran()
        self.assertEqual(self.plan("--resume"),
                         [("reuse", "Salt", 1), ("run", "Salt", 1), ("run", "Size", 1), ("depends", "Join", None)])
        self.assertEqual(self.reasons[1:3],
                         ["it gets a path or URL, and has no cache", "it returns no file, and has no cache"])
        self.assertEqual(self.ran("--resume"), ["Salt", "Size", "Join"])

    def test_dry_run_names_what_has_changed(self):
        self.node.ok("PUT", "/v1/secrets/word", b"first")
        self.write("Own(file)", 'process Own = Salt { secrets = {WORD: "word"} }')
        self.ran()
        self.node.ok("PUT", "/v1/secrets/word", b"second")
        self.write("Own(file)", 'process Own = Salt { secrets = {WORD: "word"}  env = {A: "1"} }')
        self.plan("--resume")
        self.assertEqual(self.reasons, [f"changed since workflow {self.last()}: environment, secrets"])

    def test_dry_run_names_the_attached_file(self):
        self.write("Attached(file)", 'process Attached = Salt { files = ["same.sh", "edited.sh"] }')
        for name in ("same.sh", "edited.sh"):
            (self.root / name).write_text("1")
        self.ran()
        (self.root / "edited.sh").write_text("2")
        self.plan("--resume")
        self.assertEqual(self.reasons, [f"changed since workflow {self.last()}: attached files; see edited.sh"])

    def test_no_cache_replaces_a_result_but_a_fork_does_not(self):
        self.write("Salt(file)")
        self.ran()
        self.run_ok("workflow", "wait", self.run_ok("workflow", "fork", self.last()).strip())
        self.run_ok("workflow", "delete", self.last())
        self.assertEqual(self.ran("--resume"), [])
        self.ran("--no-cache")
        self.run_ok("workflow", "delete", self.last())
        self.plan("--resume")
        self.assertEqual(self.reasons, ["an earlier --no-cache has outdated its result"])

    def test_a_command_that_names_a_file_of_the_node_or_a_url_runs_again(self):
        def process(name, word, more=""):
            settings = f'exec = ["echo", {word}]  stdout = file  output = "o"  {more}'
            return f"process {name}(file: File) -> File {{ {settings} }}"

        (self.root / "index.1").touch()
        there, absent = f'"--db={self.root}/index.1"', f'"{self.root}/absent", "/dev/null"'
        again = [process("Word", there), process("Prefix", f'"{self.root}/index"'), process("Url", '"http://a/b"'),
                 process("Env", "file", f"env = {{A: {there}}}"), process("Task", there, "cpu = 0.1")]
        reused = [process("Absent", absent), process("AbsentTask", absent, "cpu = 0.1"),
                  process("Cached", f'{there}, "http://a/b"', "cache = 1h")]
        jobs = []
        for name, word, group in (("Job", there, again), ("AbsentJob", absent, reused)):
            jobs.append(f'job j{name} {{ parameters = {{file: File}}  exec = ["sh", "-c", ">o; echo o", {word}] }}')
            group.append(f"process {name}(file: File) -> File {{ job = j{name}  stdout = text }}")
        names = [re.match(r"process (\w+)", text)[1] for text in again + reused]
        self.write(f"[{', '.join(f'{name}(file)' for name in names)}]", "\n".join(jobs + again + reused), "[File]")
        self.assertEqual(self.ran(), names)
        self.assertEqual([row[1] for row in self.plan("--resume") if row[0] == "run"], names[:len(again)])
        self.assertIn("its command or env names a path on the node, and it has no cache", self.reasons)
        self.assertEqual(self.ran("--resume"), names[:len(again)])
        self.assertEqual(self.node.get(f"/v1/instances/{self.last() - 1}/history?kind=step_warning")["items"], [])

    def test_a_reused_step_repeats_its_warnings(self):
        self.write("[Empty(file), EmptyTask(file)]", """
            process Empty(file: File) -> [File] { exec = ["true"]  output = "*.txt" }
            process EmptyTask = Empty { cpu = 0.1 }""", "[[File]]")
        for options in ((), ("--resume",), ("--resume",)):
            said = self.node.ctl(*self.command, *options).stderr
            self.assertCountEqual(re.findall(r"warning: (\w+): the pattern", said), ["Empty", "EmptyTask"])
            if options:
                self.assertIn("2 of 2 steps were reused", said)
                self.run_ok("workflow", "delete", self.last() - 1)

    def test_a_failed_run_downloads_and_lists_each_finished_result(self):
        self.write("[file]")
        for name, text in (("ash", "1"), ("birch", "bad"), ("cedar", "2"), ("elm", "3")):
            (self.root / f"{name}.in").write_text(text)
        (self.root / "partly.flow").write_text("""import File
            process Copy(file: File) -> {copy: File, log: File} {
              exec = ["sh", "-c", "cp $0 copy; echo done >log", file]  output = {copy: "copy", log: "log"} }
            process Count(file: File) -> File {
              exec = ["grep", "-cv", "bad", file]  stdout = file  output = "n"  retries = 0 }
            workflow Partly(files: [File]) -> [File] { each file in files { Count(Copy(file).copy) } }""")
        self.run_failing("run", "partly.flow", "*.in", "--keep-going", "--output-tree", "partly")
        self.run_failing("workflow", "wait", self.last(), "--output-dir", "again")
        expected = [f"Copy/{name}.in/log" for name in ("ash", "birch", "cedar", "elm")] + ["Copy/birch.in/copy"]
        expected += [f"Count/{name}.in/n" for name in ("ash", "cedar", "elm")]
        for top in (self.root / "partly" / "partial", self.root / "again" / "partial"):
            self.assertCountEqual([str(path.relative_to(top)) for path in top.rglob("*") if path.is_file()], expected)
        listed = self.rows("file", "list", self.last())
        self.assertEqual(len({row["call"] for row in listed if (row["name"], row["process"]) == ("n", "Count")}), 3)

    def test_a_script_and_its_resources_can_use_paths(self):
        self.write("[file]")
        (self.root / "sized.flow").write_text("""import File import Path
            process Sized(file: File, db: Path, row: {db: Path}) -> File { stdout = file  output = "o"
              script = "cat $db $row_db $file"  memory = (db.size + file.size) * 1000000 }
            process Fetch(db: Path) -> File { script = "echo https://a/b"  stdout = file  output = "o" }
            workflow Sizes(file: File, db: Path) -> [File] { [Sized(file, db, {db: db}), Fetch(db)] }""")
        self.command = ("run", "sized.flow", self.name, self.name)
        self.assertEqual([self.ran(), self.ran("--resume")], [["Sized", "Fetch"], ["Fetch"]])
        self.assertEqual(self.run_ok("file", "get", self.result[0]["sha256"]), self.name * 3)

    def test_a_step_runs_again_if_its_returned_path_has_changed(self):
        self.write("[file]")
        made = self.root / "returned" / "made"
        made.parent.mkdir()
        made.parent.chmod(0o777)
        (self.root / "returned.flow").write_text(f"""import File import Path
            process Make(file: File) -> Path {{ script = "cat $file >{made}"  output = "{made}"  retries = 0 }}
            process Copy(file: File) -> File {{ script = "cat $file $file"  stdout = file  output = "o" }}
            workflow Returned(file: File) -> Path {{ Make(Copy(file)) }}""")
        self.command = ("run", "returned.flow", self.name, "--resume")
        self.assertEqual([self.ran(), self.ran()], [["Copy", "Make"], []])
        made.write_text("edited")
        self.assertEqual((self.ran(), made.read_text()), (["Make"], self.name * 2))
        for earlier in range(self.last() - 2, self.last()):
            self.run_ok("workflow", "delete", earlier)
        self.run_ok("workflow", "delete", self.last())
        self.ran("--release-files")
        self.delete_released()
        made.unlink()
        self.assertEqual((self.ran(), made.read_text()), (["Copy", "Make"], self.name * 2))

    def test_the_files_beside_a_path_count_for_reuse(self):
        self.write("[file]")
        (self.root / "beside.flow").write_text("""import File import Path
            process Beside(ref: Path) -> File { script = "cat $ref"  stdout = file  output = "o"  retries = 0 }
            workflow Companions(ref: Path) -> File { Beside(ref) }""")
        self.command = ("run", "beside.flow", "ref.fa", "--resume")
        for number, (name, counts) in enumerate((("ref.fa", True), ("ref.fa.fai", True), ("ref.fa.fai", True),
                                                 ("ref.dict", True), ("ref2.fa", False))):
            (self.root / name).write_text("x" * number)
            self.assertEqual(self.ran(), ["Beside"] * counts, name)
        self.command = ("run", "beside.flow", "packed.fa.gz", "--resume")
        for name in "packed.fa.gz", "packed.dict":
            (self.root / name).write_text("x")
            self.assertEqual(self.ran(), ["Beside"], name)
        (self.root / "linked.idx").mkdir()
        (self.root / "linked.fa").symlink_to("ref.fa")
        self.command = ("run", "beside.flow", "linked.fa", "--resume")
        for size, name in enumerate(("linked.idx/part", "linked.idx/part", "ref.fa.fai"), 10):
            (self.root / name).write_text("x" * size)
            self.assertEqual([self.ran(), self.ran()], [["Beside"], []], name)

    def test_a_path_that_changes_during_a_step_gives_nothing_to_reuse(self):
        self.write("[file]")
        shared = self.root / "during"
        shared.mkdir()
        shared.chmod(0o777)
        (self.root / "during.flow").write_text("""import File import Path
            process Add(place: Path) -> File { script = "touch $place/new"  stdout = file  output = "o" }
            process AddTask = Add { cpu = 0.1 }
            process Cached(place: Path) -> Text { script = "touch $place/new"  stdout = text  cache = 1h }
            process CachedTask = Cached { cpu = 0.1 }
            process Drop(db: Path) -> Text { script = "rm $db"  stdout = text  retries = 0 }
            workflow ByAdd(place: Path) -> File { Add(place) }
            workflow ByAddTask(place: Path) -> File { AddTask(place) }
            workflow ByCached(place: Path) -> Text { Cached(place) }
            workflow ByCachedTask(place: Path) -> Text { CachedTask(place) }
            workflow ByDrop(db: Path) -> Text { Drop(db) }""")
        for name in ("Add", "AddTask", "Cached", "CachedTask") * 2:
            (shared / "new").unlink(missing_ok=True)
            said = self.node.ctl("run", "during.flow", "-p", f"By{name}", "during", "--resume").stderr
            self.assertTrue((shared / "new").exists(), name)
            self.assertIn("its result will not be reused", said, name)
        said = self.run_failing("run", "during.flow", "-p", "ByDrop", "during/new")
        self.assertIn("has changed while the step ran", said)

    def test_a_path_is_compared_and_not_copied(self):
        for number, more in enumerate(("", "cpu = 0.1")):
            self.write("[file]")
            shared = self.root / f"shared{number}"
            (shared / "deep").mkdir(parents=True)
            shared.chmod(0o777)
            (shared / "deep" / "loop").symlink_to("..")
            with open(shared / "deep" / "genome", "wb") as genome:
                genome.truncate(50 << 30)
            (self.root / "path.flow").write_text(f"""import File import Path
                process Index(genome: Path) -> {{index: Path, absent: Path?}} {{ {more}  retries = 0
                  exec = ["sh", "-c", "(sleep 0.1; ls $0 >$1) &", genome, f"{shared}/{{genome.name}}.idx"]
                  output = {{index: f"{shared}/{{genome.name}}.idx", absent: "{shared}/absent"}} }}
                process Show(index: Path) -> File {{ exec = ["cat", index]  stdout = file  output = "o"  retries = 0 }}
                workflow Paths{number}(genome: Path) -> {{genome: Path, absent: Path?, shown: File}} {{
                  made = Index(genome)
                  {{genome: genome, absent: made.absent, shown: Show(made.index)}} }}""")
            self.command = ("run", "path.flow", f"shared{number}/deep/genome")
            self.assertEqual([self.ran(), self.ran("--resume")], [["Index", "Show"], []])
            value = self.result["genome"]
            self.assertEqual((value["path"], value["size"], self.result["absent"]),
                             (f"{shared.resolve()}/deep/genome", 50 << 30, None))
            os.utime(shared / "deep" / "genome", (1, 1))
            said = self.run_failing("run", "path.flow", json.dumps(value))
            self.assertIn(f"the Path {value['path']} has changed", said)
            self.assertEqual(self.ran("--resume"), ["Index", "Show"])
            (shared / "deep" / "genome").unlink()
            self.assertIn("No such file", self.run_failing("run", "path.flow", json.dumps(value)))
            self.assertIn("cannot read the Path shared", self.run_failing(*self.command))
            (shared / "deep" / "loop").unlink()
            (shared / "deep" / "loop").symlink_to(".")
            self.command = ("run", "path.flow", f"{shared}/deep/")
            self.assertEqual([self.ran(), self.ran("--resume")], [["Index", "Show"], []])
            (shared / "deep" / "loop").rename(shared / "deep" / "other")
            self.assertIn("has changed", self.run_failing("run", "path.flow", json.dumps(self.result["genome"])))

    def test_retry_names_the_versions_that_change(self):
        def edit(word):
            self.write("Later(Broken(Salt(file)))", "\n".join(
                f'process {name}(file: File) -> File {{ exec = ["false", "{word}"]  retries = 0 }}'
                for name in ("Broken", "Later")))
            self.run_ok("process", "register", self.command[1])

        def retry(*options):
            said = self.node.ctl("workflow", "retry", str(self.last()), *options).stderr
            self.run_failing("workflow", "wait", self.last())
            return said

        edit("old")
        self.run_failing(*self.command)
        edit("new")
        self.assertEqual(retry("--same-versions"), "")
        self.assertRegex(retry(), "use Broken@2 instead of @1, Later@2 instead of @1; .*--same-versions")
        self.assertNotIn("Broken", retry())
        events = self.node.get(f"/v1/instances/{self.last()}/history?kind=retried")["items"]
        self.assertEqual([event["detail"] for event in events[:2]],
                         [{}, {"versions": [{"process": name, "from": 1, "to": 2} for name in ("Broken", "Later")]}])
        self.write("Broken(Salt(file))", 'process Broken(file: File, n: Number = 1) -> File { exec = ["true"] }')
        self.run_ok("process", "register", self.command[1])
        self.assertRegex(retry(), f"does not use the newest {self.name}, Broken, .*--resume")

    def test_a_retry_never_calls_the_process_of_another_pipeline(self):
        def register(workflow, word):
            (self.root / "main.flow").write_text(f"""
                process Filter() -> () {{ exec = ["false", "{word}"]  retries = 0 }}
                workflow {workflow}() -> () {{ Filter() }}""")
            self.run_ok("process", "register", "main.flow")

        register("Rna", "rna")
        self.run_failing("run", "main.flow", "--key", "rna")
        register("Chip", "chip")
        for command in ("retry", "rna"), ("fork", "rna", "--from", "1"):
            self.assertIn("Rna would call Filter@2, which was registered with", self.run_failing("workflow", *command))
        self.run_ok("workflow", "retry", "rna", "--same-versions")
        self.run_failing("workflow", "wait", "rna")
        register("Rna", "fixed")
        self.assertIn("Filter@3 instead of @1", self.node.ctl("workflow", "retry", "rna").stderr)

    def test_dry_run_names_a_rerun_of_other_code(self):
        for word, options in ("mine", ()), ("theirs", ("--rerun", "Own")), ("mine", None):
            settings = f'exec = ["echo", "{word}"] stdout = file output = "o"'
            self.write("Own(file)", f"process Own(file: File) -> File {{ {settings} }}")
            self.plan("--resume") if options is None else self.run_ok(*self.command, *options)
        self.assertEqual(self.reasons, ["an earlier --rerun has outdated its result"])

    def test_dry_run_makes_up_no_time(self):
        self.write("Salt(file, text(now()))")
        self.assertEqual(self.plan("--resume"), [("depends", "Salt", 1)])

    def test_function_resumes_steps_and_children_but_no_cleanup(self):
        self.write("Salt(file)")
        self.run_ok("process", "register", f"{self.name}.flow")
        args = {"file": self.upload(self.node)}
        name, outcomes = self.declare(), []
        worker = self.worker(name)
        for _ in range(2):
            self.node.post(f"/v1/workflows/{name}/start?resume=true")
            worker.turn(op("call", 1, "Salt", args=args))
            outcomes.append(worker.turn(op("start", 2, self.name, args=args))
                            + worker.turn(op("call", 3, "Draw", args={}, cleanup=True))
                            + worker.turn(op("return", value=0)))
        self.assertEqual([one == other for one, other in zip(*outcomes)], [True, True, False], outcomes)

    def test_function_passes_keep_going_to_its_children(self):
        self.write("[1][file.size] + [1, 2][file.size + 1]", result="Number")
        self.run_ok("process", "register", f"{self.name}.flow")
        name = self.declare()
        worker = self.worker(name)
        self.assertIn("is a function", self.node.post(f"/v1/workflows/{name}/start?keep_going=true")["warning"])
        worker.turn(op("start", 1, self.name, args={"file": self.upload(self.node)}))
        worker.turn(op("return", value=0))
        outcome = self.node.ctl("workflow", "list", "-p", self.name, "-o", "json").stdout
        self.assertEqual(set(re.findall(r"a list of (\d) items", outcome)), {"1", "2"}, outcome)


if __name__ == "__main__":
    unittest.main()
