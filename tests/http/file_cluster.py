"""What the tests of stored files share: a cluster with an agent, and ways to upload and refer to files."""

import json
import os

from harness import until
from test_code import CodeTest

FLOWS = """import File
process Make(text: Text) -> File { exec = ["sh", "-c", "printf %s \\"$0\\" >made && echo made", text]  stdout = text }
process Twice(file: File) -> File { exec = ["sh", "-c", "cat $0 $0 >twice && echo twice", file]  stdout = text }
process Print(path: Text) -> Json { exec = ["cat", path] }
job print { parameters = {path: Text, held: Json}  exec = ["cat", path] }
process PrintInJob(path: Text, held: Json) -> Json { job = print }
workflow Pipeline(text: Text) -> File { Twice(Make(text)) }
workflow Hold(value: Json) -> Bool { true }
workflow Listen() -> Json { signal("value") as Json }
workflow Both(first: File) -> File { signal("second") as File }
workflow Printed(path: Text) -> Json { Print(path) }
workflow PrintedInJob(path: Text) -> Json { PrintInJob(path, 0) }
"""


class FileTest(CodeTest):
    options: tuple[str, ...] = ()

    def begin_cluster(self, prefix, servers=3):
        expect = ("--expect", str(servers))
        self.node = self.add(f"{prefix}0", *expect)
        self.servers = [self.node] + [self.join(f"{prefix}{number}", *expect) for number in range(1, servers)]
        self.agent = self.join(f"{prefix}-agent", "--role", "agent")
        for node in (*self.servers, self.agent):
            node.await_ready()
        (self.root / "files.flow").write_text(FLOWS)
        self.run_ok("process", "register", self.root / "files.flow")

    def add(self, name, *options):
        for file in ("endpoint", "http-endpoint"):
            (self.root / name / file).unlink(missing_ok=True)
        node = self.start(name, *self.options, *options)
        self.addCleanup(node.kill)
        return node

    def join(self, name, *options):
        return self.add(name, "--join", self.node.line("endpoint"), *options)

    def run_ok(self, *arguments):
        result = self.node.ctl(*map(str, arguments))
        self.assertEqual(result.returncode, 0, result.stderr)
        return result.stdout

    def run_failing(self, *arguments):
        result = self.node.ctl(*map(str, arguments))
        self.assertEqual(result.returncode, 1, result.stdout + result.stderr)
        return result.stdout + result.stderr

    def rows(self, *arguments):
        return json.loads(self.run_ok(*arguments, "-o", "json"))

    def upload(self, node=None):
        return (node or self.agent).post("/v1/files?name=data", os.urandom(1000))

    def copies(self, sha256):
        return sum((node.directory / "programs" / sha256).exists() for node in self.servers)

    def delete_released(self):
        """Does at once what a single node does some minutes after the last reference to a file has gone."""
        kept = {row[0] for row in self.node.sql("SELECT sha256 FROM file_reference")}
        known = {row[0] for row in self.node.sql("SELECT hash_prefix FROM stored_file WHERE state <> 'forgotten'")}
        unused = [path for path in (self.node.directory / "programs").iterdir()
                  if len(path.name) == 64 and path.name[:32] in known and path.name not in kept]
        for path in unused:
            path.unlink()
        if unused:
            self.run_ok("file", "forget", *(path.name for path in unused))
        return kept

    def finish(self, workflow, arguments, query=""):
        outcome = self.node.post(f"/v1/workflows/{workflow}/start?wait=50s{query}", arguments)
        self.assertEqual(outcome["state"], "completed", outcome)
        return outcome

    def await_voters(self):
        def seats():
            return sorted(member["name"] for member in self.rows("member", "list") if member.get("seat") == "voter")

        until(lambda: seats() == sorted(node.name for node in self.servers), 60, 0.2)
