"""`clusterctl deploy`: the files that it chooses, the job that it writes, and `prepare`. Also `job prune`."""

import hashlib
import json
import os
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from harness import CLUSTERCTL, SLOWNESS, Node, NodeTest, until

SDK = Path(__file__).resolve().parents[2] / "sdk/python"
WORKER = """
import os, clusterd
worker = clusterd.Worker()

@worker.workflow
async def {name}(ctx: clusterd.Context) -> list[str]:
    return await ctx.run("read", lambda: [open("made").read(), os.environ.get("NOTE", ""), "{label}"])

worker.run()
"""


def write(directory: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text)


def deploy(directory: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [CLUSTERCTL, "deploy", *arguments], cwd=directory, capture_output=True, text=True, timeout=90 * SLOWNESS
    )


class Files(unittest.TestCase):
    def setUp(self) -> None:
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.top = Path(scratch.name)
        self.project = self.top / "my-shop"

    def sent(self, *options: str) -> list[str]:
        done = deploy(self.project, "--print", *options, "--", "run")
        self.assertIn("job my_shop {", done.stdout, done.stderr)
        self.assertIn("the role read can read these files", done.stderr)
        return [json.loads(line) for line in re.findall(r'^    (".*?"),?$', done.stdout, re.M)]

    def test_secrets_and_data_stay_unless_they_are_named(self) -> None:
        private = [".env", "sub/.env.local", ".git/config", "state/catalog.db", "state/lock", "state-volumes/db/x",
                   "env/pyvenv.cfg", "__pycache__/a.pyc"]
        write(self.project, dict.fromkeys([*private, 'a "b".py', "sub/c.py"], ""))
        (self.project / "dangling").symlink_to("nothing")
        self.assertEqual(self.sent(), ['a "b".py', "sub/c.py"])
        self.assertEqual(self.sent("--include", "./.env", "--include", "sub/", "--include", "state/lock"),
                         [".env", 'a "b".py', "state/lock", "sub/c.py"])

    def test_credentials_stay_under_any_name(self) -> None:
        write(self.top, dict.fromkeys(["node/catalog.db", "node/lock", "node/token", ".env", "shared.py"], ""))
        write(self.project, {"config/clusterd/secret": ""})
        for name, target in {"token": "../node/token", "settings": "../.env", "shared.py": "../shared.py"}.items():
            (self.project / name).symlink_to(target)
        with mock.patch.dict(os.environ, XDG_CONFIG_HOME=str(self.project / "config"), CLUSTERD_SECRET_FILE=""):
            self.assertEqual(self.sent(), ["shared.py"])
            self.assertEqual(self.sent("--include", "settings"), ["settings", "shared.py"])

    def test_ignore_rules_without_a_repository(self) -> None:
        write(self.project, {".gitignore": "*.log\r\n!keep.log\r\n/dist/\r\n", "a.log": "", "keep.log": "",
                             "dist/a.js": "", "sub/dist/b.js": "", "sub/.gitignore": "key", "sub/key": ""})
        self.assertEqual(self.sent(), [".gitignore", "keep.log", "sub/.gitignore", "sub/dist/b.js"])
        self.assertIn("dist/a.js", self.sent("--include", "dist"))
        refused = deploy(self.project, "--print", "--", "node", "dist/a.js")
        self.assertIn("names dist/a.js, which is not sent", refused.stderr)

    def test_ignore_rules_of_enclosing_and_nested_repositories(self) -> None:
        write(self.top, {".gitignore": "*.pem"})
        write(self.project, {"a.py": "", "tracked.pem": "", "mine": "", "lib/.gitignore": "out", "lib/out": ""})
        for command in (["init", "-q"], ["add", "-f", "my-shop/tracked.pem"], ["init", "-q", "my-shop/lib"]):
            subprocess.run(["git", *command], cwd=self.top, check=True, capture_output=True)
        write(self.top, {".git/info/exclude": "mine"})
        self.assertEqual(self.sent(), ["a.py", "lib/.gitignore"])
        write(self.top, {".gitignore": "my-shop"})
        self.assertIn("a.py", self.sent())

    def test_exclude(self) -> None:
        write(self.project, dict.fromkeys(["a.log", "data/x", "sub/b.log", "sub/data/y", "sub/z"], ""))
        self.assertEqual(self.sent("--exclude", "*.log", "--exclude", "./data/"), ["sub/data/y", "sub/z"])
        self.assertEqual(self.sent("--exclude", "data", "--exclude", "sub/*", "--include", "sub/data/y"),
                         ["a.log", "sub/data/y"])

    def test_bad_options_are_refused(self) -> None:
        write(self.project, {"a.py": ""})
        for options, cause in (
            (["--count", "1 } job x {"], "--count"), (["--name", "a b"], "--name"), (["--idle", "soon"], "--idle"),
            (["--env", "A"], "VARIABLE=VALUE"), (["--include", "../x"], "within"), (["--include", "b"], "No such file"),
            (["--no-files", "--exclude", "a.py"], "no effect"), (["--workflows", "A B"], "--workflows must"),
            (["--no-files", "--include", "a.py"], "no effect"), (["--image", "a b"], "--image must"),
            (["--image", "oci-archive:/no/such.tar"], "cannot read /no/such.tar"),
        ):
            done = deploy(self.project, "--print", *options, "--", "run")
            self.assertEqual((done.returncode != 0, done.stdout), (True, ""))
            self.assertIn(cause, done.stderr)

    def test_links_that_lead_back_are_left_out(self) -> None:
        write(self.top, {"outside": "", "shared/s.py": "", "my-shop/a/x.py": "", "my-shop/b/y.py": ""})
        links = {"here": ".", "up": "..", "root": "/", "a/b": "../b", "b/a": "../a", "lib": "../shared"}
        for name, target in links.items():
            (self.project / name).symlink_to(target)
        self.assertEqual(self.sent(), ["a/b/y.py", "a/x.py", "b/a/x.py", "b/y.py", "lib/s.py"])
        printed = deploy(self.project, "--print", "--", "run")
        self.assertIn("Leaving out: a/b/a, b/a/b, here, root, up\n", printed.stderr)

    def test_the_archive_of_the_image_is_not_one_of_the_files(self) -> None:
        write(self.project, {"a.py": "", "out/web.tar": ""})
        for path in ("out/web.tar", "./out/web.tar", "../my-shop/out/web.tar", self.project / "out/web.tar"):
            self.assertEqual(self.sent("--image", f"oci-archive:{path}"), ["a.py"])
        self.assertIn("out/web.tar", self.sent("--image", "oci-archive:out/web.tar", "--include", "out/web.tar"))


class Cluster(NodeTest):
    node: Node

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.node = cls.start("a")
        cls.node.await_ready()

    def deploy(self, label: str, prepare: str, *options: str) -> subprocess.CompletedProcess[str]:
        write(self.root / "shop", {"shop.py": WORKER.format(name="look", label=label)})
        return deploy(self.root / "shop", "--data-dir", str(self.node.directory), "--env", f"PYTHONPATH={SDK}",
                      "--prepare", prepare, *options, "--", sys.executable, "-B", "shop.py")

    def look(self) -> list[str]:
        result: list[str] = self.node.post("/v1/workflows/Look/start?wait=60s")["result"]
        return result

    def test_a_build_has_its_commit_and_author_and_move_persists(self) -> None:
        project = self.root / "origin"
        self.addCleanup(self.node.ctl, "job", "stop", "origin")
        write(project, {"shop.py": WORKER.format(name="origin", label="one")})
        git = ["git", "-C", str(project), "-c", "user.name=test", "-c", "user.email=test@example.org"]
        for words in (["init", "-q"], ["commit", "-q", "--allow-empty", "-m", "first"]):
            subprocess.run(git + words, check=True)
        head = subprocess.check_output([*git, "rev-parse", "HEAD"], text=True).strip()

        def run(*options: str) -> subprocess.CompletedProcess[str]:
            return deploy(project, "--data-dir", str(self.node.directory), "--env", f"PYTHONPATH={SDK}", *options,
                          "--", sys.executable, "-B", "shop.py")

        self.assertIn("--move must be automatic or never", run("--move", "always").stderr)
        self.assertIn("printable ASCII", run("--commit", "a\x1b").stderr)
        self.assertEqual(run("--move", "automatic").returncode, 0)
        self.assertEqual(run("--commit", "v2", "--env", "NOTE=2").returncode, 0)
        builds = self.node.get("/v1/jobs/origin/builds")["items"]
        self.assertEqual([(each["commit_id"], each["move"]) for each in builds], [("v2", "automatic"), (head, None)])
        [[token]] = self.node.sql("SELECT DISTINCT token FROM audit WHERE action = 'job run'")
        self.assertRegex(self.node.ctl("job", "status", "origin").stdout, rf" {head[:12]} +{token}\b")

    def test_prepare_runs_once_for_each_build(self) -> None:
        self.addCleanup(self.node.ctl, "job", "stop", "shop")
        runs = self.root / "runs"
        prepare = f"echo >>{runs}; sleep 0.2; printf ready >made"
        note = 'a "b"\n$c {d}'
        done = self.deploy("one", prepare, "--count", "3", "--env", f"NOTE={note}")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual((self.look(), runs.read_text()), (["ready", note, "one"], "\n"))

        self.assertRegex(self.node.ctl("workflow", "show", "1").stdout, r"build +shop@1\n")

        done = self.deploy("two", "false; echo >made")
        self.assertEqual(done.returncode, 1)
        self.assertIn("prepare failed with exit code 1", done.stdout)
        self.assertEqual(self.look()[2], "one")

        until(lambda: self.node.sql("SELECT 1 FROM worker_build WHERE build = 2 AND state = 'released'"))
        self.assertEqual(self.deploy("three", prepare).returncode, 0)
        self.assertEqual((self.look(), runs.read_text()), (["ready", "", "three"], "\n\n"))
        prepared = os.listdir(f"{self.node.directory}-volumes/.prepared/shop")
        self.assertEqual(sorted(name.split("-")[0] for name in prepared), ["1", "3"])

    def test_a_deployment_that_another_replaces_fails_and_no_token_is_logged(self) -> None:
        self.addCleanup(self.node.ctl, "job", "stop", "rival")
        write(self.root / "rival", {"shop.py": WORKER.format(name="rival", label="")})
        options = "--data-dir", str(self.node.directory), "--env", f"PYTHONPATH={SDK}", "--"
        command = [CLUSTERCTL, "deploy", *options, "sh", "-c", "echo token $CLUSTERD_TOKEN.; exec sleep 90"]
        with subprocess.Popen(command, cwd=self.root / "rival", stdout=subprocess.DEVNULL, stderr=subprocess.PIPE,
                              text=True) as first:
            self.addCleanup(first.kill)
            until(lambda: ".\n" in self.node.ctl("job", "logs", "rival").stdout)
            logged = self.node.ctl("job", "logs", "rival").stdout
            self.assertEqual(deploy(self.root / "rival", *options, sys.executable, "-B", "shop.py").returncode, 0)
            complaints = first.communicate(timeout=90 * SLOWNESS)[1]
        with self.subTest("token"):
            self.assertIn("token ***.", logged)
        self.assertIn("has replaced build 1 with build 2", complaints)
        self.assertEqual(first.returncode, 1)

    def test_an_image_archive_may_be_anywhere(self) -> None:
        write(self.root, {"images/web.tar": "not an image", "imaged/web.tar": "another file"})
        digest = hashlib.sha256(b"not an image").hexdigest()
        for path in ("../images/web.tar", self.root / "images/web.tar"):
            self.addCleanup(self.node.ctl, "job", "stop", "imaged")
            options = "--data-dir", str(self.node.directory), "--timeout", "1s", "--image", f"oci-archive:{path}"
            self.assertNotIn("deploy.flow", deploy(self.root / "imaged", *options).stderr)
            self.assertTrue(self.node.sql(f"SELECT 1 FROM unit WHERE instr(attachments, '{digest}')"))

    def test_a_link_that_leads_back_is_left_out_of_the_files_of_a_job(self) -> None:
        write(self.root / "linked", {"j.flow": 'job linked { files = ["d"]  exec = ["true"] }', "d/f": ""})
        (self.root / "linked/d/again").symlink_to(".")
        done = self.node.ctl("job", "run", str(self.root / "linked/j.flow"))
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("d/again, which links to a directory that contains it", done.stderr)

    def test_prune(self) -> None:
        job = 'job old { files = ["f"]  exec = ["cat", "f"] }'
        for version in range(1, 26):
            source = job + (" process Uses() -> Json { job = old }" if version == 2 else "")
            self.node.post("/v1/definitions", {"files": [{"path": "j.flow", "text": source}],
                                               "attachments": [{"path": "f", "text": f"content {version}"}]})
        pruned = json.loads(self.node.ctl("job", "prune", "old", "--keep", "2", "-o", "json").stdout)
        self.assertEqual(pruned, {"released": [1, *range(3, 24)], "in_use": [2]})
        kept = self.node.sql("SELECT CAST(content AS TEXT) AS text FROM file WHERE text LIKE 'content %' ORDER BY 1")
        self.assertEqual(kept, [["content 2"], ["content 24"], ["content 25"]])
        self.assertIn("released", self.node.ctl("job", "dispatch", "old@1").stderr)
        self.assertEqual(self.node.ctl("job", "dispatch", "old@24", "--wait").returncode, 0)
        self.assertIn("no job", self.node.ctl("job", "prune", "nobody").stderr)


if __name__ == "__main__":
    unittest.main()
