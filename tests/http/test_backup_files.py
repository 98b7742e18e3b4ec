"""How a backup gets the stored files, and how a lost file returns from a backup."""

import contextlib
import hashlib
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import unittest
from pathlib import Path

from file_cluster import FileTest
from harness import CLUSTERCTL, CLUSTERD, SLOWNESS, until

# The real restic, which first waits if the file hold-WORD exists for one of its arguments.
RESTIC = """#!/bin/sh
for word; do
    [ ! -e "{root}/hold-$word" ] || echo $PPID >"{root}/hold-$word"
    while [ -e "{root}/hold-$word" ]; do sleep 0.05; done
done
exec {restic} "$@"
"""


class BackupFiles(FileTest):
    def configure(self, node):
        os.environ["XDG_CACHE_HOME"] = str(self.root / "cache")
        quick = self.root / "quick-key"
        if not quick.exists():
            subprocess.check_call([Path(__file__).parents[1] / "cluster/backup/quick_restic", quick])
        (self.root / "restic").write_text(RESTIC.format(root=self.root, restic=quick / "restic"))
        (self.root / "restic").chmod(0o755)
        (self.root / "password").write_text("correct horse")
        self.repository = self.root / f"repository-{node.name}"
        self.node.ok("PUT", "/v1/secrets/password", b"correct horse")
        self.run_ok("backup", "configure", "--later", "--repository", self.repository, "--password-secret", "password",
                    "--schedule", "@yearly", "--node", node.name, "--no-prune",
                    "--env", f"PATH={self.root}:/usr/bin:/bin")

    def store(self, content):
        (self.root / "data").write_bytes(content)
        file = json.loads(self.run_ok("file", "put", self.root / "data"))
        self.run_ok("kv", "put", file["sha256"], json.dumps(file))
        return self.node.directory / "programs" / file["sha256"]

    def assert_saved(self, file):
        content = self.restic("dump", "latest", f"/cluster/catalog.db.files/{file.name}")
        self.assertEqual(hashlib.sha256(content).hexdigest(), file.name)

    @contextlib.contextmanager
    def held_backup(self, word):
        """Yields the command, and the process id of the task."""
        gate = self.root / f"hold-{word}"
        gate.touch()
        command = subprocess.Popen([CLUSTERCTL, "--data-dir", self.node.directory, "backup", "run"])
        self.addCleanup(command.kill)
        try:
            yield command, int(until(gate.read_text, 60))
        finally:
            gate.unlink()

    def recover(self, new, *options):
        self.addCleanup(subprocess.run, [CLUSTERCTL, "--data-dir", new, "node", "stop"])
        with (self.root / "recover.log").open("w") as log:
            code = subprocess.call([CLUSTERCTL, "--data-dir", new, "recover", *options, "--paused", "--", CLUSTERD,
                                    "--data-dir", new, "--name", self.node.name, "--listen", "127.0.0.1:0",
                                    "--secret-file", self.root / "secret"], stderr=log)
        return code, (self.root / "recover.log").read_text()

    def restic(self, *words):
        return subprocess.check_output(["restic", "-r", self.repository, "-p", self.root / "password", "--no-lock",
                                        *words])

    def assert_advises_once(self, said):
        self.assertEqual(re.findall("restore --files|upload it again|file forget", said),
                         ["restore --files", "upload it again", "file forget"], said)

    def test_files_are_linked_and_verified_and_the_links_go_however_it_ends(self):
        self.begin_cluster("links", 1)
        self.configure(self.node)
        kept, deleted, damaged = map(self.store, (b"kept", b"deleted", b"damaged"))
        before = kept.stat()
        with self.held_backup("cluster") as (command, task):
            self.assertEqual(kept.stat().st_nlink, 2)
            os.kill(task, signal.SIGKILL)
            self.assertEqual(command.wait(), 1)
        until(lambda: kept.stat().st_nlink == 1)

        self.agent.post("/v1/files", b"damaged")
        damaged.chmod(0o755)
        damaged.write_bytes(b"DAMAGED")
        os.utime(damaged, ns=(before.st_atime_ns, before.st_mtime_ns))
        with self.held_backup("cluster") as (command, _):
            deleted.unlink()
        self.assertEqual(command.wait(), 0)
        self.assert_saved(deleted)
        self.assert_saved(damaged)
        after = kept.stat()
        self.assertEqual((after.st_nlink, after.st_mode, after.st_mtime_ns), (1, before.st_mode, before.st_mtime_ns))

    def test_copies_that_do_not_fit_fail_before_any_is_made(self):
        disk = self.root / "small-agent"
        disk.mkdir()
        if "OWN_MOUNTS" not in os.environ:
            self.skipTest("no right to create a mount namespace")
        subprocess.check_call(["mount", "-t", "tmpfs", "-o", "size=1g,mode=700", "none", disk])
        self.addCleanup(subprocess.run, ["umount", "-l", disk])
        self.begin_cluster("small", 1)
        self.configure(self.agent)
        self.store(bytes(20 << 20))
        with self.held_backup("snapshots") as (command, _):
            subprocess.check_call(["mount", "-o", "remount,size=80m", disk])
        self.assertEqual(command.wait(), 1)
        job = self.node.sql("SELECT max(id) FROM job")[0][0]
        self.assertIn("they need 40 MiB", self.run_ok("job", "logs", job, "--stderr"))
        self.assertIn("incomplete", self.run_ok("backup", "list"))

    def test_a_file_that_waits_for_its_download_does_not_expire(self):
        if not shutil.which("strace") or os.geteuid() != 0:
            self.skipTest("needs strace and root")
        self.options = ("--program-kept", f"{8 * SLOWNESS}s")
        self.begin_cluster("slow", 1)
        self.configure(self.agent)
        large = self.store(bytes(64 << 20))
        waiting = self.store(b"waiting")
        self.assertLess(large.name, waiting.name)
        with self.held_backup("snapshots") as (command, task):  # Each write of a piece checks the free space.
            slowing = subprocess.Popen(["strace", "-fp", str(task), "-b", "execve", "-o", os.devnull, "-e",
                                        f"inject=fstatfs:delay_enter={int(800 * SLOWNESS)}ms"], stderr=subprocess.PIPE)
            self.addCleanup(slowing.kill)
            self.assertIn(b"attached", slowing.stderr.readline())
        until(lambda: any(large.name in names for _, _, names in os.walk(self.agent.directory)), 60)
        for thread in os.listdir(f"/proc/{task}/task"):  # Other tests could starve it for this short grace period.
            os.setpriority(os.PRIO_PROCESS, int(thread), 0)
        self.run_ok("kv", "delete", waiting.name)
        later = self.store(b"This one loses its reference later, and is not in the backup.")
        self.run_ok("kv", "delete", later.name)
        until(lambda: not later.exists(), 60)
        self.assertIsNone(command.poll())
        self.assertTrue(waiting.exists())
        slowing.terminate()
        slowing.communicate()
        self.assertEqual(command.wait(), 0)
        self.assert_saved(waiting)

    def test_any_backup_supplies_a_lost_file(self):
        self.begin_cluster("lost", 1)
        self.assertEqual(self.agent.ctl("member", "leave").returncode, 0)
        self.configure(self.node)
        early = [self.store(content) for content in (b"", b"small", os.urandom(3 << 19))]
        self.run_ok("backup", "run")
        late, never = self.store(os.urandom(3 << 19)), self.store(b"never saved")
        for file in *early, never:
            file.unlink()
        never.write_bytes(b"NEVER SAVED")
        for command in (("backup", "run"), ("snapshot", "save", self.root / "snapshot", "--with-files"),
                        ("file", "get", never.name, self.root / "got"),
                        ("file", "get", early[1].name, self.root / "got")):
            with self.subTest(command):
                self.assert_advises_once(self.run_failing(*command))
        late.unlink()

        token = self.root / "writer"
        token.touch(0o600)
        token.write_text(self.run_ok("token", "create", "writer", "--role", "write"))
        denied = subprocess.run([CLUSTERCTL, "--address", self.node.line("endpoint"), "--token-file", token,
                                 "backup", "restore", "--files"], capture_output=True, text=True)
        self.assertRegex(denied.stderr, "permission denied.*admin")
        self.assertEqual(self.node.ctl("backup", "restore", "--files", "--volumes").returncode, 2)

        self.assertRegex(self.run_failing("backup", "restore", "--files"),
                         "restored 1 stored file .*\nrestored [23] stored files .*\n1 stored file could not")
        self.assertTrue(all(file.exists() for file in early))  # The node may have made the empty one by itself.
        self.assertEqual([row["sha256"] for row in self.rows("file", "list", "--missing")], [never.name])
        self.run_ok("file", "forget", never.name)
        repository = ("--repository", self.repository, "--password-file", self.root / "password")
        self.run_ok("backup", "restore", "--files", *repository)
        self.assertEqual(self.node.sql("SELECT count(*) FROM audit WHERE action = 'backup restore --files'"), [[2]])

        new = self.root / "recovered"
        ctl = (CLUSTERCTL, "--data-dir", new)
        code, said = self.recover(new, *repository)
        self.assertIn("1 stored files: no backup has", said)
        self.assertEqual(code, 1)
        for file in *early, late:
            self.assertEqual((new / "programs" / file.name).read_bytes(), file.read_bytes())
        subprocess.check_call([*ctl, "file", "forget", never.name])
        subprocess.check_call([*ctl, "recover", *repository, "--paused"])

    def test_damage_in_a_stored_file_costs_only_that_file(self):
        self.begin_cluster("damage", 1)
        self.assertEqual(self.agent.ctl("member", "leave").returncode, 0)
        self.configure(self.node)
        intact, damaged, mentioned = map(self.store, (os.urandom(8 << 20), b"damaged", b"mentioned"))
        self.run_ok("kv", "put", mentioned.name, f"sha256:{mentioned.name}")
        self.run_ok("backup", "run")
        repository = ("--repository", self.repository, "--password-file", self.root / "password")
        blobs = {blob["id"]: (self.repository / "data" / pack["id"][:2] / pack["id"], blob["offset"])
                 for index in (self.repository / "index").iterdir()
                 for pack in json.loads(self.restic("cat", "index", index.name))["packs"]
                 for blob in pack["blobs"] if blob["type"] == "data"}

        def flip(*hashes):  # restic names a small file's only blob after its SHA-256.
            for pack, offset in map(blobs.get, hashes):
                content = bytearray(pack.read_bytes())
                content[offset] ^= 1
                pack.chmod(0o600)
                pack.write_bytes(content)

        def restore(name, **variables):
            result = subprocess.run([CLUSTERCTL, "--data-dir", self.root / name, "backup", "restore", *repository],
                                    capture_output=True, text=True, env=dict(os.environ, **variables))
            self.assertEqual(result.returncode, 1, result.stderr)
            return result.stderr

        def assert_rest_is_restored(name, said):
            for file in damaged, mentioned:
                self.assertIn(f"the stored file {file.name} is damaged", said)
                self.assertFalse((self.root / name / "programs" / file.name).exists())
            self.assertEqual((self.root / name / "programs" / intact.name).read_bytes(), intact.read_bytes())

        flip(damaged.name, mentioned.name)
        assert_rest_is_restored("partly", restore("partly"))
        code, said = self.recover(self.root / "searched", *repository)
        assert_rest_is_restored("searched", said)
        self.assertRegex(said, f"{damaged.name} from the backup .*: its copy in that backup is damaged")
        self.assertIn("2 stored files: no backup has", said)
        self.assertEqual(code, 1)

        if "OWN_MOUNTS" in os.environ:
            disk = self.root / "full"
            disk.mkdir()
            subprocess.check_call(["mount", "-t", "tmpfs", "-o", "size=4m", "none", disk])
            self.addCleanup(subprocess.run, ["umount", "-l", disk])
            self.assertIn("no space left", restore("refused", TMPDIR=str(disk)))
        flip(*blobs)  # Now the catalog is damaged, and those two are intact.
        self.assertIn("cannot download the backup", restore("refused"))
        self.assertFalse((self.root / "refused").exists())

    def test_a_missing_blob_and_a_date_in_the_future(self):
        self.begin_cluster("index", 1)
        self.assertEqual(self.agent.ctl("member", "leave").returncode, 0)
        self.configure(self.node)
        repository = ("--repository", self.repository, "--password-file", self.root / "password")
        gone, *intact = map(self.store, (b"gone", b"one", b"two"))
        # These two get a pack of their own, because the repository has them before any backup of the cluster.
        (self.root / "store.db").write_bytes(b"store")
        self.restic("backup", gone, self.root / "store.db")
        pack = next(pack["id"] for index in (self.repository / "index").iterdir()
                    for pack in json.loads(self.restic("cat", "index", index.name))["packs"]
                    if any(blob["id"] == gone.name for blob in pack["blobs"]))
        self.run_ok("backup", "run")
        [real] = json.loads(self.restic("snapshots", "--json", "--tag", "clusterd"))
        past = next(tag for tag in real["tags"] if tag.startswith("backup="))[len("backup="):]
        self.restic("restore", real["id"], "--target", self.root / "copy")
        shutil.copy(self.root / "store.db", self.root / "copy/cluster")
        tags = ",".join(real["tags"]).replace("backup=" + past, "backup=29990101T000000Z")
        subprocess.check_call(["restic", "-q", "-r", self.repository, "-p", self.root / "password", "backup", "--host",
                               real["hostname"], "--tag", tags, "cluster"], cwd=self.root / "copy")
        (self.repository / "data" / pack[:2] / pack).unlink()
        subprocess.check_call(["restic", "-q", "-r", self.repository, "-p", self.root / "password", "rebuild-index"])

        code, said = self.recover(self.root / "refused", *repository)
        self.assertRegex(said, f"(?s)29990101T000000Z is dated in the future.*future is {past}.*add --without-store")
        self.assertEqual(code, 1)
        code, said = self.recover(self.root / "new", *repository, "--without-store")
        self.assertIn("1 stored files: no backup has", said)
        for file in intact:
            self.assertEqual((self.root / "new/programs" / file.name).read_bytes(), file.read_bytes())

        for file in gone, *intact:
            file.unlink()
        self.assertRegex(self.run_failing("backup", "restore", "--files"), "(?s)restored 2 .*1 stored file could not")
        self.assertIn("29990101T000000Z is dated in the future", self.run_failing("backup", "run"))


if __name__ == "__main__":
    if "OWN_MOUNTS" not in os.environ and subprocess.call(["unshare", "--mount", "true"]) == 0:
        os.execvpe("unshare", ["unshare", "--mount", sys.executable, "-B", *sys.argv], dict(os.environ, OWN_MOUNTS="1"))
    unittest.main()
