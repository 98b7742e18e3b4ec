"""Writes that wait for their files, the listing and release of files, and what happens when one is lost."""

import hashlib
import json
import os
import subprocess
import time
import unittest

from file_cluster import FileTest
from harness import CLUSTERCTL, SLOWNESS, until
from test_code import op


class Writes(FileTest):
    def test_a_start_waits_for_the_files_of_its_arguments_and_of_its_signal(self):
        self.begin_cluster("both")
        first, second = self.upload(), self.upload()
        signal = ("--key", "k", "--signal", "second", "--signal-value", json.dumps(second))
        self.run_ok("workflow", "start", "Both", json.dumps(first), *signal)
        self.assertGreaterEqual(min(self.copies(first["sha256"]), self.copies(second["sha256"])), 2)

    def test_an_upload_waits_for_a_majority_only_if_something_refers_to_it_already(self):
        def upload_after(write):
            content = os.urandom(1000)
            sha256 = hashlib.sha256(content).hexdigest()
            write(f"sha256:{sha256}")
            self.agent.post("/v1/files", content)
            return self.copies(sha256)

        def write_and_lose_the_leader(text):
            self.run_ok("kv", "put", "earlier", text)
            leader = next(node for node in self.servers if node.get("/v1/status")["state"] == "primary")
            leader.kill()
            until(lambda: self.agent.ctl("kv", "put", "other", "1").returncode == 0, 60)

        self.begin_cluster("early")
        self.await_voters()
        self.assertEqual(upload_after(lambda text: None), 0)
        self.assertGreaterEqual(upload_after(lambda text: self.finish("Hold", {"value": text})), 2)
        self.assertEqual(upload_after(write_and_lose_the_leader), 2)

    def test_the_failure_of_a_job_waits_for_the_file_that_it_mentions(self):
        self.begin_cluster("failure", 1)
        sha256 = self.upload()["sha256"]
        (self.root / "fail.flow").write_text(f'''
            job broken {{ exec = ["sh", "-c", "echo sha256:$0 >&2; exit 1", "{sha256}"] }}
            process Fail() -> Json {{ job = broken  retries = 0 }}
            workflow Main() -> Json {{ Fail() }}''')
        self.assertIn(f"sha256:{sha256}", self.run_failing("run", self.root / "fail.flow"))
        self.assertEqual(self.copies(sha256), 1)

    def test_the_failure_of_a_step_waits_for_the_file_in_its_details(self):
        self.begin_cluster("details", 1)
        file = self.upload()
        worker, path = self.begin()
        worker.turn(op("run", 1, "model"))
        worker.report(worker.next(), error="broken", retry=False, details={"file": file})
        self.assertEqual(worker.turn(), [(1, "failure", "error")])
        self.assertEqual(self.copies(file["sha256"]), 1)
        self.assertIn(file["sha256"], str(self.node.get(f"{path}/calls")))

    def test_a_write_is_refused_if_its_upload_is_unreachable_but_any_other_hash_is_text(self):
        self.begin_cluster("gone", 1)
        file = self.upload()
        self.agent.kill()
        self.assertIn(file["sha256"], self.run_failing("kv", "put", "k", json.dumps(file)))
        written = self.node.ctl("kv", "put", "k", json.dumps({**file, "sha256": "1" * 64}))
        self.assertEqual((written.returncode, "warning: no reachable node" in written.stderr), (0, True))
        self.assertEqual(self.rows("file", "list", "--missing"), [])
        self.assertNotIn(file["sha256"], str(self.node.sql("SELECT * FROM stored_file")))

    def test_an_upload_works_without_a_quorum_and_is_copied_when_it_is_used(self):
        self.begin_cluster("quorum", 2)
        self.await_voters()
        until(lambda: "Warning" not in self.agent.request("POST", "/v1/files", b"recorded").headers)
        self.servers[1].kill()
        response = self.agent.request("POST", "/v1/files?name=data", os.urandom(1000))
        file = response.json
        self.assertIn("has not recorded the upload", response.headers.get("Warning", ""))
        put = self.agent.ctl("file", "put", __file__)
        self.assertEqual((put.returncode, "has not recorded the upload" in put.stderr), (0, True))
        self.servers[1] = self.join("quorum1")
        self.run_ok("kv", "put", "k", json.dumps(file), "--timeout", "50s")
        self.assertEqual(self.copies(file["sha256"]), 2)

    def test_the_list_shows_what_keeps_files_and_what_a_release_frees(self):
        def usage():
            columns = ("kept_by", "instance", "name", "files", "disk", "releasable")
            return [[row[column] for column in columns] for row in self.rows("file", "list")]

        self.begin_cluster("list", 1)
        self.finish("Pipeline", {"text": "abc"})
        self.run_ok("kv", "put", "model", json.dumps(self.upload()))
        key = ["key", None, "model", 1, 1000, None]
        self.assertEqual(usage(), [key, ["workflow", 1, "Pipeline", 2, 9, 3]])
        self.assertEqual([(row["name"], row["intermediate"]) for row in self.rows("file", "list", 1)],
                         [("twice", 0), ("made", 1)])
        self.run_ok("file", "release", "--all", "--process", "Pipeline")
        self.assertEqual(usage(), [key, ["workflow", 1, "Pipeline", 1, 6, 0], ["nothing", None, None, 1, 3, None]])
        self.run_ok("workflow", "start", "Pipeline", "de", "--release-files", "--wait")
        self.assertEqual(self.node.sql("SELECT DISTINCT name FROM file_reference WHERE instance = 2"), [["twice"]])

    def test_a_deleted_intermediate_file_is_neither_computed_again_nor_missed(self):
        self.options = ("--program-kept", f"{4 * SLOWNESS}s")
        self.begin_cluster("resumed", 1)
        (self.root / "input").write_text("a")
        (self.root / "chain.flow").write_text("import File\nworkflow Chain(file: File) -> File { Twice(Twice(file)) }")
        command = ("run", self.root / "chain.flow", self.root / "input", "--resume")
        result, middle = self.run_ok(*command, "--release-files"), hashlib.sha256(b"aa").hexdigest()
        until(lambda: self.copies(middle) == 0 and not self.node.sql(
            f"SELECT 1 FROM stored_file WHERE hash_prefix = '{middle[:32]}'"), 60, 0.2)
        self.assertEqual(self.run_ok(*command), result)
        self.assertEqual(self.node.sql("SELECT sum(attempts) FROM pi_call WHERE instance = 2"), [[0]])
        self.assertEqual(self.rows("file", "list", "--missing"), [])

    def test_a_scoped_token_releases_files(self):
        self.begin_cluster("scoped", 1)
        self.finish("Pipeline", {"text": "abc"})
        token = self.root / "app.token"
        token.touch(0o600)
        token.write_text(self.run_ok("token", "create", "app", "--role", "app", "--workflows", "Pipeline"))
        client = [CLUSTERCTL, "--address", self.agent.line("endpoint"), "--token-file", token]
        subprocess.run([*client, "file", "release", "1"], check=True)
        self.assertEqual([row["name"] for row in self.rows("file", "list", 1)], ["twice"])


class Losses(FileTest):
    options = ("--program-kept", f"{8 * SLOWNESS}s")

    def at_risk(self):
        return self.node.sql("SELECT cause FROM problem WHERE kind = 'files_at_risk'")

    def backups(self):
        return sorted(row["state"] for row in self.rows("backup", "list") if row["location"] == "repository")

    def test_a_retried_write_stays_refused_when_its_upload_would_have_expired(self):
        self.options = ("--program-kept", f"{4 * SLOWNESS}s")  # less than one attempt waits for a dead node
        self.begin_cluster("retry", 1)
        file = self.upload()
        self.agent.kill()
        end = time.monotonic() + 13 * SLOWNESS
        while time.monotonic() < end:
            self.assertIn(file["sha256"], self.run_failing("kv", "put", "k", json.dumps(file)))

    def test_a_file_that_was_there_before_the_record_is_lost_until_it_is_given_up(self):
        os.environ["XDG_CACHE_HOME"] = str(self.root / "cache")
        sha256 = hashlib.sha256(b"old").hexdigest()
        self.begin_cluster("lost", 1)
        self.run_ok("setting", "set", "problem_after", "1s")
        self.run_ok("kv", "put", "k", json.dumps({"name": "old", "size": 3, "sha256": sha256}))
        self.agent.kill()
        (self.agent.directory / "programs" / sha256).write_bytes(b"old")
        self.agent = self.join(self.agent.name, "--role", "agent")
        until(lambda: self.copies(sha256))
        self.assertEqual(self.agent.ctl("member", "leave").returncode, 0)

        self.node.ok("PUT", "/v1/secrets/password", b"correct horse")
        self.run_ok("backup", "configure", "--repository", self.root / "repository", "--password-secret", "password",
                    "--later", "--schedule", "@yearly", "--keep-last", 1)
        self.run_ok("backup", "run")
        self.assertIn("is not lost", self.run_failing("file", "forget", sha256))
        self.assertIn("knows no file", self.run_failing("file", "forget", "2" * 64))

        (self.node.directory / "programs" / sha256).unlink()
        self.assertEqual([(row["sha256"], row["owner"]) for row in self.rows("file", "list", "--missing")],
                         [(sha256, "k")])
        self.assertIn(sha256, str(until(self.at_risk, 60, 0.2)))
        self.assertIn("file forget", self.run_failing("backup", "run"))
        self.assertEqual(self.backups(), ["complete", "incomplete"])

        self.run_ok("file", "forget", sha256)
        self.run_ok("backup", "run")
        self.assertEqual(self.backups(), ["complete"])
        until(lambda: not self.at_risk(), 60, 0.2)
        self.assertEqual(self.node.sql("SELECT object FROM audit WHERE action = 'file forget'"), [[sha256]])


if __name__ == "__main__":
    unittest.main()
