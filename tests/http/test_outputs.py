"""The setting `output` on a real node, for steps with and without resources."""

import hashlib
import json
import os
import re
import unittest

from file_cluster import FileTest
from harness import can_sandbox


def names(value):
    if isinstance(value, list):
        return [names(item) for item in value]
    if isinstance(value, dict):
        return value.get("name") or {key: names(item) for key, item in value.items()}
    return value


class Outputs(FileTest):
    resources = ""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.node = cls.start("a")
        cls.node.await_ready()
        os.chdir(cls.root)
        (cls.root / "lib").mkdir()
        for name in ("in.txt", "attached.txt", "lib/code.txt"):
            (cls.root / name).write_text(name)

    def step(self, result, script, settings, name="x"):
        (self.root / "step.flow").write_text(f"""import File  import Directory
            process Step(data: File, id: Text) -> {result} {{
              exec = ["sh", "-ec", {json.dumps(script)}, id]  files = ["attached.txt", "lib"]  retries = 0
              {settings}  {self.resources}
            }}
            workflow Main(data: File, id: Text) -> {result} {{ Step(data, id) }}""")
        return "run", "step.flow", "in.txt", name

    def made(self, *step):
        return names(json.loads(self.run_ok(*self.step(*step))))

    def log(self):
        return self.run_ok("workflow", "logs", self.node.sql("SELECT max(id) FROM pi_instance")[0][0], "--call", 1)

    def test_paths_have_the_shape_of_the_result(self):
        self.assertEqual(
            self.made("{a: File, inner: {tree: Directory, pair: File * File?}, absent: File?}",
                      "mkdir d; touch x in.txt.idx d/f; echo chatter",
                      'output = {a: id, inner: {tree: "./d/", pair: [f"{data.name}.idx", "d/f"]}, absent: "no"}'),
            {"a": "x", "inner": {"tree": "d", "pair": ["in.txt.idx", "f"]}, "absent": None})
        self.assertEqual(self.log(), "chatter\n")

    def test_other_members_come_from_the_result_file(self):
        self.assertEqual(self.made("{model: File, auc: Number}", """echo '{"auc": 0.5, "model": 1}' >r""",
                                   'output = {model: "m"}  stdout = file  result = "r"'), {"model": "m", "auc": 0.5})

    def test_patterns_are_sorted_and_skip_what_was_given(self):
        self.assertEqual(
            self.made("{top: [File], deep: [File], hidden: [File], trees: [Directory], none: [File]?}",
                      "mkdir d.txt; touch b.txt C.txt a.txt .e.txt lib/new.txt",
                      'output = {top: "*.txt", deep: "*/*", hidden: ".*/*", trees: "*", none: "*.png"}'),
            {"top": ["C.txt", "a.txt", "b.txt"], "deep": ["new.txt"], "hidden": [], "trees": ["d.txt"], "none": None})

    def warnings(self, *step):
        done = self.node.ctl(*self.step(*step))
        self.assertEqual(done.returncode, 0, done.stderr)
        return re.findall(r"warning: Step: (.*?)[;,] ", done.stderr)

    def test_patterns_match_characters(self):
        self.assertEqual(self.made("[File] * [File]", "touch g_a g_γ g_ab", 'output = ["g_?", "g_[α-ω]"]'),
                         [["g_a", "g_γ"], ["g_γ"]])

    def test_a_pattern_warns_of_what_it_does_not_return(self):
        files = "{top: [File], deep: [File], trees: [Directory]?, none: [File], optional: [File]?}"
        output = 'output = {top: "*.txt", deep: "lib/*", trees: "l*", none: f"{id}.*", optional: "*.png"}'
        self.assertEqual(self.warnings("[File] * [Directory]", "mkdir d; cat lib/* attached.txt >a.txt",
                                       'output = ["*.txt", "*"]'), [])
        script = "printf ATTACHED.TXT >attached.txt; touch a.txt lib/new"
        self.assertEqual(self.warnings(files, script, output),
                         ["it has changed attached.txt", "it has changed lib", 'the pattern "x.*" matches nothing'])
        self.assertEqual(self.node.sql("SELECT count(*) FROM allocation WHERE error LIKE '%pattern%'"), [[0]])

    def test_a_pattern_leaves_the_times_of_what_was_given(self):
        script = 'test -z "$(find attached.txt lib -mmin +60)"; mkdir d; touch a.txt'
        self.assertEqual(self.made("[File] * [Directory]", script, 'output = ["*.txt", "*"]'), [["a.txt"], ["d"]])

    def test_the_content_decides_whether_a_given_file_has_changed(self):
        step = "[File]? * [Directory]?", 'output = ["*.txt", "l*"]'
        same = "touch attached.txt lib/code.txt lib/new; rm lib/new"
        self.assertEqual(self.warnings(step[0], same, step[1]), [])
        hidden = 'for f in attached.txt lib/code.txt; do tr t T <$f >x; touch -r $f x; cp -p x $f; done'
        self.assertEqual(self.warnings(step[0], hidden, step[1]), ["it has changed attached.txt", "it has changed lib"])

    def test_a_large_given_file_has_changed_if_it_was_written(self):
        (self.root / "lib/large").write_bytes(bytes(3 << 20))
        self.addCleanup((self.root / "lib/large").unlink)
        self.assertEqual(self.warnings("[File]?", "cat lib/large >copy", 'output = "lib/*"'), [])
        self.assertEqual(self.warnings("[File]?", "printf x 1<>lib/large", 'output = "lib/*"'),
                         ["it has changed lib/large"])

    def test_an_argument_is_no_pattern(self):
        for name in ("*", "s[1]", "s?", "s\\1"):
            self.assertEqual(self.made("[File]", 'touch s1.a "$0.b"', 'output = f"{id}.*"', name), [name + ".b"])

    def test_paths_stay_inside(self):
        for name in ("../x", str(self.root / "x")):
            self.assertIn("not a path inside",
                          self.run_failing(*self.step("File", "", "output = id stdout = file", name)))
        link = f"ln -s {self.root} out"
        self.assertIn("leads outside", self.run_failing(*self.step("File", link, 'output = "out/in.txt"')))
        self.assertEqual(self.made("[File]", link, 'output = "out/*"'), [])

    def test_standard_output_becomes_the_file(self):
        size = 9 << 20  # more than a step may print
        step = self.step("File", f"head -c {size} /dev/zero; echo note >&2", 'stdout = file  output = "new/zeros"')
        self.assertEqual(json.loads(self.run_ok(*step))["sha256"], hashlib.sha256(bytes(size)).hexdigest())
        self.assertEqual(self.log(), "note\n")
        for name in (".inputs/in.txt", "attached.txt"):
            self.assertIn("has that path", self.run_failing(*self.step("File", "", "stdout = file output = id", name)))

    def test_background_processes_finish_their_outputs(self):
        for sandbox in ("", "sandbox = true") if can_sandbox() else ("",):
            script = "(sleep 0.5; echo late) & setsid sleep 300 &"
            step = self.step("File", script, f"stdout = file output = id {sandbox}")
            self.assertEqual(json.loads(self.run_ok(*step))["size"], 5)
            self.assertIn("waiting for its background processes", self.log())
            settings = f"stdout = file output = id timeout = 1s {sandbox}"
            self.assertIn("time", self.run_failing(*self.step("File", "sleep 300 &", settings)))
            self.assertIn("exit code 3", self.run_failing(*self.step("File", "sleep 300 & exit 3", "output = id")))

    def test_a_pattern_finds_what_is_written_beside_an_input(self):
        self.assertEqual(self.made("[File]", "touch .inputs/in.txt.idx", 'output = f"{data}*"'), ["in.txt.idx"])

    def test_a_missing_output_lists_what_was_written(self):
        self.assertIn('the output "x" is missing; the step wrote d, d/y, z (a file beside an input is not',
                      self.run_failing(*self.step("File", "mkdir d; touch d/y z", "output = id")))
        self.assertIn("wrote nothing", self.run_failing(*self.step("File", "", "output = id")))
        self.assertIn(", z and more",
                      self.run_failing(*self.step("File", "mkdir d; touch z; cd d; touch $(seq 99)", "output = id")))
        self.node.request("PUT", "/v1/secrets/word", b"in-confidence")
        failure = self.run_failing(*self.step("File", "touch $WORD.txt", 'output = id  secrets = {WORD: "word"}'))
        self.assertIn("wrote ***.txt", failure)

    def test_the_evaluated_output_is_in_the_key(self):
        def resume(settings):
            self.run_ok(*self.step("File", "touch x y; echo ran >&2", settings), "--resume")
            return self.log() != ""

        settings = ("output = id", 'output = "x"', 'output = "y"', 'output = "y"  stdout = file')
        self.assertEqual([resume(one) for one in settings], [True, False, True, True])


class OutputsWithResources(Outputs):
    resources = "cpu = 0.1"


if __name__ == "__main__":
    unittest.main()
