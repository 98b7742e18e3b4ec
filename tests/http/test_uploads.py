"""What every upload leaves out or keeps as a link, and who can read the uploads of `deploy` afterwards."""

import hashlib
import json
import os
import re
import shutil
import sqlite3
import subprocess
import unittest
from contextlib import closing
from pathlib import Path
from unittest import mock

from harness import CLUSTERCTL, SLOWNESS, Node, NodeTest, until
from test_deploy import write

LIST = "find . ! -type d -printf '%p %l\\n' | sort"


def link(directory: Path, links: dict[str, str]) -> None:
    for name, target in links.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).symlink_to(target)


class Uploads(NodeTest):
    node: Node
    agent: Node

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.node = cls.start("a")
        cls.node.await_ready()
        cls.agent = cls.start("b", "--role", "agent", "--join", cls.node.line("endpoint"))
        cls.agent.await_ready()
        cls.node.ctl("node", "eligibility", "a", "--disable").check_returncode()

    def setUp(self) -> None:
        self.project = self.root / self.id().rsplit(".", 1)[1][:40]
        self.project.mkdir()

    def ctl(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([CLUSTERCTL, "--data-dir", str(self.node.directory), *arguments], cwd=self.project,
                              capture_output=True, text=True, timeout=90 * SLOWNESS)

    def received(self, files: list[str], *options: str) -> tuple[dict[str, str], str]:
        """What a task on the agent gets, with the targets of links, and what the client has said."""
        job = f'job look {{ files = {json.dumps(files)}  nodes = ["b"]  exec = {json.dumps(["sh", "-c", LIST])} }}'
        write(self.project, {"look.flow": job})
        done = self.ctl("job", "run", "look.flow", "--wait", *options)
        self.assertEqual(done.returncode, 0, done.stderr)
        lines = self.ctl("job", "logs", "look").stdout.splitlines()
        return {line[2:].split(" ")[0]: line.split(" ")[1] for line in lines}, done.stderr

    def add_credentials(self, directory: str) -> None:
        token = self.node.line("token")
        write(self.project / directory, {"page": "hello", "copy": f"\ufeff {token}\r\n", "conf": f"token = {token}",
                                         "key": (self.root / "secret").read_text() + "\n", "other.token": "cdt_",
                                         "state/catalog.db": "", "state/lock": "", "state-volumes/db": ""})
        link(self.project / directory, {"log": str(self.node.directory / "catalog.db")})

    def test_credentials_and_data_are_left_out_and_named(self) -> None:
        self.add_credentials("d")
        write(self.project, {"d/long": "x" * 200000 + self.node.line("token")})
        files, said = self.received(["d"])
        self.assertEqual(sorted(files), ["d/other.token", "d/page"])
        for line in ("leaving out d/copy, which is a token of the cluster",
                     "leaving out d/key, which is the cluster secret",
                     "leaving out d/log, which is a node's data",
                     "leaving out d/state, which is a node's data",
                     "leaving out d/state-volumes, which is a node's data",
                     "leaving out d/conf, which contains a token of the cluster",
                     "leaving out d/long, which contains a token of the cluster",
                     "warning: sending d/other.token, which looks like a credential"):
            self.assertIn(line, said)
        printed = self.ctl("deploy", "--name", "x", "--print", "--", "run")
        self.assertIn("leaving out d/key, which is the cluster secret", printed.stderr)
        self.assertNotRegex(printed.stdout, "conf|copy|key|log|long|state")

    def test_a_file_that_contains_the_secret_is_left_out(self) -> None:
        secret = (self.root / "secret").read_text()
        write(self.project, {"vars.yml": f"secret: {secret}\n", "long": "x" * 200000 + secret, "part": secret[:-1]})
        write(self.root, {"held": f"\ufeff{secret}\r\n"})
        (self.root / "held").chmod(0o600)
        with mock.patch.dict(os.environ, CLUSTERD_SECRET_FILE=str(self.root / "held")):
            self.assertEqual(self.printed(), ["part"])
            self.assertIn("warning: sending vars.yml, which contains the cluster secret",
                          self.ctl("file", "put", "vars.yml").stderr)

    def test_a_catalog_is_left_out_under_any_name(self) -> None:
        self.ctl("snapshot", "save", "saved").check_returncode()
        with closing(sqlite3.connect(self.project / "app.db")) as database:
            database.execute("CREATE TABLE orders (id)")
        write(self.project, {"text": "x" * 68 + "clst"})
        self.assertEqual(self.printed(), ["app.db", "text"])
        self.assertIn("warning: sending saved, which is a node's data", self.ctl("file", "put", "saved").stderr)

    def test_revert_says_that_it_has_only_begun(self) -> None:
        self.addCleanup(self.ctl, "job", "stop", "back")
        for seconds in (90, 91):
            write(self.project, {"j.flow": f'job back {{ type = service  exec = ["sleep", "{seconds}"] }}'})
            done = self.ctl("job", "run", "j.flow")
            self.assertEqual(done.returncode, 0, done.stderr)
        done = self.ctl("job", "revert", "back", "1")
        self.assertEqual((done.returncode, done.stdout), (0, ""), done.stderr)
        self.assertIn("The revert has started. Wait for it with: clusterctl job rollout back --wait", done.stderr)

    def test_a_named_credential_is_sent_with_a_warning(self) -> None:
        self.add_credentials("d")
        files, said = self.received(["d/conf", "d/key", "d/state/lock"])
        self.assertEqual(sorted(files), ["d/conf", "d/key", "d/state/lock"])
        self.assertIn("warning: sending d/conf, which contains a token of the cluster", said)
        self.assertIn("warning: sending d/state/lock, which is a node's data", said)
        warning = "warning: sending d/key, which is the cluster secret"
        self.assertIn(warning, said)
        self.assertIn(warning, self.ctl("file", "put", "d/key").stderr)
        self.assertIn(warning, self.ctl("submit", "d/key", "--on", "nobody").stderr)
        printed = self.ctl("deploy", "--name", "x", "--print", "--include", "d/key", "--", "run")
        self.assertIn(warning, printed.stderr)
        self.assertIn('"d/key"', printed.stdout)

    def test_a_directory_argument_has_no_credentials(self) -> None:
        self.add_credentials("d")
        write(self.project, {"same.flow": "import Directory\nworkflow Same(d: Directory) -> Directory { d }"})
        done = self.ctl("run", "same.flow", "d")
        self.assertEqual([file["path"] for file in json.loads(done.stdout)["files"]], ["other.token", "page"])
        self.assertIn("leaving out d/key", done.stderr)

    def printed(self, *options: str) -> list[str]:
        done = self.ctl("deploy", "--name", "x", "--print", *options, "--", "run")
        self.assertEqual(done.returncode, 0, done.stderr)
        return re.findall(r'^    "(.*)",?$', done.stdout, re.M)

    def test_exclude_applies_to_a_directory_argument(self) -> None:
        write(self.project, dict.fromkeys(["d/a", "d/a.key", "d/cache/b", "d/sub/b.key", "d/sub/cache/c"], ""))
        link(self.project, {"d/key": "a.key", "d/cached": "cache/b", "d/same": "a"})
        write(self.project, {"same.flow": "import Directory\nworkflow Same(d: Directory) -> Directory { d }"})
        for path in ("d", "./d/", str(self.project / "d")):
            done = self.ctl("run", "same.flow", path, "--exclude", "*.key", "--exclude", "d/cache", "--exclude", "d")
            self.assertEqual([file["path"] for file in json.loads(done.stdout)["files"]], ["a", "same", "sub/cache/c"])

    def test_two_stars_match_any_number_of_directories(self) -> None:
        names = ["a/b/c/x.dump", "a/b/y", "a/x.dump", "b/x.dump", "x.dump"]
        write(self.project, dict.fromkeys(names, ""))
        for pattern, kept in (("**/*.dump", ["a/b/y"]), ("a/**/x.dump", ["a/b/y", "b/x.dump", "x.dump"]),
                              ("a/**", ["b/x.dump", "x.dump"]), ("**/b/**/*.dump", ["a/b/y", "a/x.dump", "x.dump"]),
                              ("x.dump/**", names), ("*/x.dump", ["a/b/c/x.dump", "a/b/y", "x.dump"])):
            self.assertEqual(self.printed("--exclude", pattern), kept, pattern)

    def test_the_rules_of_git_apply_behind_a_link(self) -> None:
        write(self.project, {".gitignore": "*.pem\n/lib/out\nbuilt", "lib/a": "", "lib/a.pem": "", "lib/out": "",
                             "built/b": ""})
        link(self.project, {"app/shared": "../lib", "app/tool": "../built"})
        subprocess.run(["git", "init", "-q"], cwd=self.project, check=True, capture_output=True)
        self.project /= "app"
        self.assertEqual(self.printed(), ["shared/a", "tool/b"])

    def test_the_printed_job_sends_nothing_that_deploy_leaves_out(self) -> None:
        write(self.project, dict.fromkeys(["p/.gitignore", "p/l/a", "p/l/.env", "p/l/a.pem", "p/l/b"], "*.pem"))
        link(self.project, {"lib": "p/l"})
        files, _ = self.received(self.printed("--exclude", "p/l/b"))
        self.assertEqual(sorted(files), ["lib/a", "p/.gitignore", "p/l/a"])

    def test_a_link_stays_if_its_target_is_sent(self) -> None:
        write(self.project, {"d/lib/cli": "", "d/cache/big": "", "outside/pkg/run": "", "single": ""})
        link(self.project, {"d/bin/cli": "../lib/cli", "d/again": "bin/cli", "d/all": str(self.project / "d/lib"),
                            "d/vendor": "../outside", "outside/run": "pkg/run", "d/copy": "../single",
                            "d/hidden": "cache/big", "d/nothing": "missing"})
        files, said = self.received(["d"], "--exclude", "d/cache")
        self.assertEqual(files, {"d/lib/cli": "", "d/bin/cli": "../lib/cli", "d/again": "bin/cli", "d/all": "lib",
                                 "d/vendor/pkg/run": "", "d/vendor/run": "pkg/run", "d/copy": ""})
        self.assertIn("leaving out d/nothing, which is not a file or directory", said)
        # Another job could name only d/bin, and a named path cannot lie below a link.
        files, _ = self.received(["d", "d/bin", "d/all/cli"], "--exclude", "v*", "--exclude", "cache")
        self.assertEqual(files, {"d/lib/cli": "", "d/bin/cli": "", "d/again": "bin/cli", "d/all/cli": "", "d/copy": ""})

    def test_too_many_files_are_refused_before_any_upload(self) -> None:
        write(self.project, {f"{half}/{number}": f"many {number}" for half in ("one", "two") for number in range(2501)})
        link(self.project, {"both/one": "../one", "both/two": "../two"})
        stored = os.listdir(self.node.directory / "programs")
        for files, cause in (('"both"', "both has more than 5000 files"), ('"one", "two"', "with two, `files` names")):
            write(self.project, {"j.flow": f'job many {{ files = [{files}]  exec = ["true"] }}'})
            self.assertIn(cause, self.ctl("job", "run", "j.flow").stderr)
        self.assertLessEqual(set(os.listdir(self.node.directory / "programs")), set(stored))
        shutil.rmtree(self.project)

    def test_compose_sends_what_the_packer_chooses(self) -> None:
        self.add_credentials(".")
        write(self.project, {".git/HEAD": "", "modules/tool/cli": "", "debug.log": ""})
        link(self.project, {"modules/.bin/cli": "../tool/cli", "current": "modules/tool"})
        (self.project / "key").chmod(0o600)
        mount = {"type": "bind", "source": str(self.project), "target": "/app", "read_only": True}
        service = {"image": "nginx:1", "restart": "always", "volumes": [mount]}
        write(self.root, {"shop.json": json.dumps({"name": "shop", "services": {"web": service}})})
        out = self.root / "converted"
        done = self.ctl("compose", "convert", "--json", "../shop.json", "--project-directory", ".", "--offline",
                        "--dir", str(out), "--exclude", "*.log")
        self.assertEqual(done.stderr.count("key, which is the cluster secret"), 1, done.stderr)
        self.assertNotIn("key", (out / "compose.flow").read_text())
        [staged] = (out / ".compose").iterdir()
        self.project = staged.parent
        files, _ = self.received([staged.name])
        self.assertEqual({name.split("/", 1)[1]: target for name, target in files.items()},
                         {"other.token": "", "page": "", "current": "modules/tool",
                          "modules/tool/cli": "", "modules/.bin/cli": "../tool/cli"})

    def test_no_form_of_query_reads_what_is_hidden(self) -> None:
        joined = "(SELECT 1 AS content) FULL JOIN private_file USING (content)"
        for sql in ("SELECT * FROM main.private_file", f"SELECT content FROM {joined}",
                    f"; /* ; */ -- a comment\n; SELECT (SELECT max(content) FROM {joined})",
                    "SELECT hash FROM (SELECT x'00' AS content) NATURAL JOIN private_file",
                    "SELECT size FROM private_file JOIN file USING (content)",
                    "SELECT sql FROM (SELECT 1 AS sql) FULL JOIN sqlite_stmt USING (sql)",
                    "SELECT data FROM (SELECT 1 AS data) FULL JOIN sqlite_dbpage USING (data)"):
            with self.subTest(sql):
                response = self.node.request("POST", "/v1/sql", {"sql": sql})
                self.assertEqual(response.status, 400)
                self.assertRegex(response.body, b"private_file.content is prohibited|no such table: sqlite_")
        allowed = "; /* ; */ -- a comment\n; SELECT hash, size, released_ms FROM private_file, json_each('[]')"
        self.assertEqual(self.node.sql(allowed), [])

    def test_read_cannot_get_the_files_of_a_deployment(self) -> None:
        large = "a large private file" * 200000
        write(self.project, {"small": "a small private file", "large": large})
        command = "cat small; wc -c <large; exec sleep 90"
        self.addCleanup(self.ctl, "job", "stop", "hidden")
        self.ctl("deploy", "--name", "hidden", "--timeout", "3s", "--", "sh", "-c", command)
        until(lambda: "a small private file4000000" in self.ctl("job", "logs", "hidden").stdout)
        digest = hashlib.sha256(large.encode()).hexdigest()
        write(self.project, {"public": "public", "token": self.ctl("token", "create", "eye", "--role", "read").stdout})
        public = json.loads(self.ctl("file", "put", "public").stdout)["sha256"]
        reader = {"Authorization": "Bearer " + (self.project / "token").read_text().strip()}
        app, worker = ({"Authorization": "Bearer " + self.ctl("token", "create", *words).stdout.strip()}
                       for words in (("all", "--role", "app", "--workflows", "*"), ("hand", "--role", "work")))
        rows = f"SELECT 1 FROM file WHERE instr(content, 'private') OR hash GLOB '{digest}*'"
        for node in (self.node, self.agent):
            self.assertEqual(node.sql(rows), [])
            self.assertEqual(node.request("POST", "/v1/sql", {"sql": "SELECT content FROM private_file"}).status, 400)
            self.assertEqual(node.request("GET", f"/v1/files/{digest}", headers=reader).status, 403)
            self.assertEqual(node.request("GET", f"/v1/files/{public}", headers=reader).body, b"public")
            self.assertEqual(node.request("GET", f"/v1/files/{digest}", headers=app).status, 404)
            for headers in (app, worker):
                self.assertEqual(node.request("GET", f"/v1/files/{public}", headers=headers).body, b"public")
            self.assertEqual(len(node.request("GET", f"/v1/files/{digest}").body), len(large))
            for file, code in ((digest, 1), (public, 0)):
                done = subprocess.run([CLUSTERCTL, "--address", node.line("endpoint"), "--token-file", "token", "file",
                                       "get", file, "got"], cwd=self.project, capture_output=True, text=True)
                self.assertEqual((done.returncode, "role read" in done.stderr), (code, code == 1), done.stderr)
        write(self.project, {"app": app["Authorization"].split()[1],
                             "same.flow": "import File\nworkflow Keep(f: File) -> File { f }"})
        done = self.ctl("process", "register", "same.flow")
        self.assertEqual(done.returncode, 0, done.stderr)
        value = {"name": "large", "size": len(large), "sha256": digest}
        response = self.node.request("POST", "/v1/workflows/Keep/start", {"f": value}, headers=app)
        self.assertIn(b"was not given", response.body)
        subprocess.run([CLUSTERCTL, "--address", self.node.line("endpoint"), "--token-file", "app", "file", "put",
                        "large"], cwd=self.project, check=True, capture_output=True)
        self.assertEqual(self.node.request("GET", f"/v1/files/{digest}", headers=app).status, 200)
        self.assertEqual(self.ctl("snapshot", "save", "--with-files", "backup").returncode, 0)
        self.assertIn(digest, os.listdir(self.project / "backup.files"))


if __name__ == "__main__":
    unittest.main()
