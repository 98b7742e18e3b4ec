"""Steps avoid the nodes that are bad for them, and a full disk names what filled it and gets free again."""

import json
import os
import shutil
import signal
import subprocess
import time
import unittest

from file_cluster import FileTest
from harness import until

FLOWS = """import File
process Plain(f: File, n: Number) -> Text { exec = ["printenv", "CLUSTERD_NODE"]  stdout = text  retries = 0 }
process Sized(f: File, n: Number) -> Text {
    exec = ["printenv", "CLUSTERD_NODE"]  stdout = text  retries = 0  resources = {slot: 1}
}
workflow ReadPlain(f: File) -> [Text] { each n in [1, 2, 3] { Plain(f, n) } }
workflow ReadSized(f: File) -> [Text] { each n in [1, 2, 3] { Sized(f, n) } }
process RunPlain(script: Text) -> Text { exec = ["sh", "-ec", script]  stdout = text  retries = 4  backoff = 10ms }
process RunSized(script: Text) -> Text {
    exec = ["sh", "-ec", script]  stdout = text  retries = 4  backoff = 10ms  resources = {slot: 1}
}
process RunPool(script: Text) -> Text { pool = ["sh", "-c", "read l; fallocate -l 90M x; sleep 999"]  backoff = 10ms }
workflow InPlain(script: Text) -> Text { RunPlain(script) }
workflow InSized(script: Text) -> Text { RunSized(script) }
workflow InPool(script: Text) -> Text { RunPool(script) }
# An isolated step cannot link a file into its directory, and its result needs room for a copy.
process RunTrusted = RunPlain { trusted = true }
workflow InTrusted(script: Text) -> Text { RunTrusted(script) }
process Make(size: Text) -> File {
    exec = ["sh", "-c", "fallocate -l $0 made && echo made", size]  stdout = text  on = ["maker=1"]  trusted = true
}
workflow Intermediate(size: Text) -> Text { Make(size).sha256 }
"""
FILL = "fallocate -l 90M scratch; sleep 999"


class SmallDisks(FileTest):
    options = ("--resource", "slot=a", "--exec-slots", "1")

    def small(self, name, *options):
        """Starts a node whose disk has less than 12 MiB for files, and is full after 76 MiB."""
        disk = self.root / f"{name}.disk"
        disk.mkdir()
        if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=140m", "none", disk], capture_output=True).returncode:
            self.skipTest("no right to mount a small disk")
        self.addCleanup(subprocess.run, ["umount", "-l", disk])
        (disk / "data").mkdir(0o700)
        (self.root / name).symlink_to(disk / "data")
        node = self.add(name, "--volume-dir", str(disk / "volumes"), *options)
        node.await_ready()
        return node

    def use(self, node):
        self.node = node
        node.await_ready()
        (self.root / "disks.flow").write_text(FLOWS)
        self.run_ok("process", "register", self.root / "disks.flow")
        self.run_ok("setting", "set", "problem_after", "100ms")

    def pair(self, name, *options):
        self.use(self.add(f"{name}-large"))
        small = self.small(name, "--role", "agent", "--join", self.node.line("endpoint"), *options)
        until(lambda: len(self.node.sql("SELECT * FROM node WHERE state = 'alive'")) == 2)
        return small

    def begin_script(self, workflow, script):
        return int(self.run_ok("workflow", "start", workflow, script))

    def run_job(self, text):
        (self.root / "job.flow").write_text(text)
        self.run_ok("job", "run", self.root / "job.flow")

    def await_problem(self, text):
        until(lambda: text in str(self.node.sql("SELECT cause FROM problem WHERE kind = 'disk_full'")), 60, 0.2)

    def occupy(self, node):
        self.run_job(f'job busy {{ exec = ["sleep", "999"]  resources = {{slot: 1}}  nodes = ["{node.name}"] }}')
        until(lambda: self.node.sql("SELECT 1 FROM allocation WHERE state = 'running'"))

    def await_avoidance(self, instance):
        until(lambda: "avoided" in str(self.node.get(f"/v1/instances/{instance}/waiting")), 60, 0.2)

    def test_steps_wait_for_the_node_with_room_and_a_move_leaves_the_reserve(self):
        self.pair("room")
        (self.root / "input").write_bytes(bytes(13 << 20))
        file = json.loads(self.run_ok("file", "put", self.root / "input"))
        for workflow in ("ReadPlain", "ReadSized"):
            self.assertEqual(self.finish(workflow, {"f": file})["result"], ["room-large"] * 3)

        self.run_ok("node", "drain", "room")
        self.run_job('job db { exec = ["fallocate", "-l", "90M", "data/rows"]  volumes = {data: "data"} }')
        self.run_ok("job", "wait", "db")
        self.run_ok("node", "drain", "room", "--cancel")
        self.assertIn("above its reserve", self.run_failing("volume", "move", "db", "data", "--node", "room"))

    def test_a_step_with_resources_leaves_a_node_where_it_keeps_failing_or_has_filled_the_disk(self):
        self.pair("bad")
        for on_bad, attempts in (("exit 1", 4), (FILL, 2)):
            self.occupy(self.node)
            instance = self.begin_script("InSized", f"[ $CLUSTERD_NODE != bad ] || {{ {on_bad}; }}; echo done")
            self.await_avoidance(instance)
            self.run_ok("job", "stop", "busy")
            self.assertIn("done", self.run_ok("workflow", "wait", instance))
            self.assertEqual(self.node.sql(f"SELECT attempts FROM pi_call WHERE instance = {instance}"), [[attempts]])

    def test_a_step_is_charged_only_for_what_deleting_its_directory_frees(self):
        image, disk = self.root / "xfs.image", self.root / "xfs.disk"
        disk.mkdir()
        make = f"truncate -s 400M {image} && mkfs.xfs -q -m reflink=1 {image} && mount -o loop {image} {disk}"
        if subprocess.run(["sh", "-c", make], capture_output=True).returncode:
            self.skipTest("no mkfs.xfs, or no right to mount a loop device")
        self.addCleanup(subprocess.run, ["umount", "-l", disk])
        (disk / "data").mkdir(0o700)
        (self.root / "xfs").symlink_to(disk / "data")
        self.use(self.add("xfs"))
        (disk / "cloned").write_bytes(bytes(90 << 20))
        (disk / "linked").write_bytes(bytes(90 << 20))
        began, go = self.root / "began", self.root / "go"
        instance = self.begin_script("InTrusted", f"""cp --reflink {disk}/cloned a; for n in 1 2 3 4 5 6 7 8 9; do
            ln {disk}/linked $n; done; touch {began}; until [ -e {go} ]; do sleep 0.1; done; echo done""")
        until(began.exists)
        room = os.statvfs(disk)
        subprocess.run(["fallocate", "-l", str(room.f_bavail * room.f_frsize - (24 << 20)), disk / "other"], check=True)
        until(lambda: "MiB are used by" in self.node.log.read_text() + str(self.node.sql("SELECT * FROM problem")))
        self.assertNotIn("the step", self.node.log.read_text() + str(self.node.sql("SELECT cause FROM problem")))
        (disk / "other").unlink()
        go.touch()
        self.assertIn("done", self.run_ok("workflow", "wait", instance))

    def test_protection_fails_a_step_that_has_no_other_node_and_only_names_other_users(self):
        nodes = {name: self.small(name) for name in ("task", "volume", "foreign")}
        nodes["off"] = self.small("off", "--protect-disk", "false")
        self.use(nodes["task"])
        self.run_job(f'job cache {{ type = service  exec = ["sh", "-c", "{FILL}"] }}')
        self.use(nodes["volume"])
        self.run_job(f'job db {{ exec = ["sh", "-c", "cd data; {FILL}"]  volumes = {{data: "data"}} }}')
        self.use(nodes["foreign"])
        (self.root / "foreign.disk" / "other").write_bytes(bytes(55 << 20))
        self.begin_script("InPlain", FILL.replace("90M", "35M"))
        self.use(nodes["off"])
        self.begin_script("InPlain", FILL)
        expected = {
            "task": "a task of the job cache; use `clusterctl job stop 1`",
            "volume": "the volume db/data.0; use `clusterctl volume move db data --task 0 --node NODE`",
            "foreign": "files of no step",
            "off": "90 MiB are used by the step RunPlain of workflow 1; use `clusterctl workflow cancel 1`",
        }
        for name, self.node in nodes.items():
            self.await_problem(expected[name])

        protected = [self.small(workflow) for workflow in ("InPlain", "InSized", "InPool")]
        for node in protected:
            self.use(node)
            self.begin_script(node.name, FILL)
        for self.node in protected:
            self.assertRegex(self.run_failing("workflow", "wait", 1), "no other node.*the step filled the disk")
            self.run_ok("kv", "put", "k", "v", "--timeout", "50s")
            self.assertEqual(self.node.log.read_text().count("of workflow 1: the step filled"), 1)

        for name, self.node in nodes.items():  # These have been full for longer.
            self.assertIn(expected[name], self.node.ctl("kv", "put", "k", "v", "--timeout", "500ms").stderr)
        self.run_ok("workflow", "cancel", 1)
        self.run_ok("kv", "put", "k", "v", "--timeout", "50s")

    def test_protection_fails_a_step_that_takes_the_last_byte(self):
        self.use(self.small("fast"))
        runs = self.root / "runs"
        self.begin_script("InPlain", f"echo >>{runs}; until [ -e {runs}.go ]; do sleep 0.1; done; "
                          "cat /dev/zero >big || sleep 999")
        until(runs.exists)
        self.node.process.send_signal(signal.SIGSTOP)
        try:
            (self.root / "runs.go").touch()
            until(lambda: shutil.disk_usage(self.node.directory).free == 0)
        finally:
            self.node.process.send_signal(signal.SIGCONT)
        until(lambda: "the step filled the disk" in self.node.ctl("workflow", "wait", "1").stderr, 60)
        self.run_ok("kv", "put", "k", "v", "--timeout", "50s")
        self.assertEqual(runs.read_text(), "\n")

    def submit(self, script):
        (self.root / "program").write_text(f"#!/bin/sh\n{script}\n")
        return int(self.run_ok("submit", self.root / "program", "--no-wait"))

    def test_protection_fails_a_batch_task_and_kept_results_are_a_problem(self):
        self.use(self.small("batch"))
        (self.root / "batch.disk" / "mine").write_bytes(bytes(1 << 20))
        for script in (f"ln -s {self.root}/batch.disk link; {FILL}", "head -c 90M /dev/zero; sleep 999"):
            self.assertIn("the task filled the disk", self.run_failing("job", "wait", self.submit(script)))
            until(lambda: shutil.disk_usage(self.node.directory).free > 100 << 20)
        self.assertTrue((self.root / "batch.disk" / "mine").exists())

        job = self.submit("fallocate -l 10M result; head -c 6M /dev/zero")
        query = "SELECT remedy FROM problem WHERE kind = 'job_files_large'"
        self.assertIn(f"clusterctl job files {job} job-{job} --delete", until(lambda: self.node.sql(query))[0][0])
        self.run_ok("job", "files", job, "--delete")
        until(lambda: not self.node.sql(query) and shutil.disk_usage(self.node.directory).free > 125 << 20)

    def test_failed_instances_are_a_problem_and_a_purge_works_on_a_full_disk(self):
        self.use(self.small("only"))
        self.node.post("/v1/definitions", 'workflow Pay(note: Text) -> Text { fail("declined") }')
        start = "/v1/workflows/Pay/start"

        def problem(kind):
            return self.run_ok("sql", f"SELECT cause FROM problem WHERE kind = '{kind}'")

        while self.node.request("POST", start, {"note": "x" * 900_000}).status < 300:
            pass
        until(lambda: "failed instances take" in problem("failures_kept"))
        until(lambda: "clusterctl workflow purge" in problem("disk_full"))
        self.run_ok("workflow", "purge", "--force")
        until(lambda: "failed instances take" not in problem("failures_kept"))
        until(lambda: self.node.request("POST", start, {"note": ""}).status < 300)

    def test_the_old_copy_of_a_volume_is_to_be_deleted(self):
        self.pair("old")
        self.run_ok("node", "drain", "old-large")
        self.run_job('job db { exec = ["touch", "data/rows"]  volumes = {data: "data"} }')
        self.run_ok("job", "wait", "db")
        self.run_ok("node", "drain", "old-large", "--cancel")
        self.run_ok("volume", "move", "db", "data", "--node", "old-large")
        (self.root / "old.disk/volumes/db/data.0/rows").write_bytes(bytes(90 << 20))
        command = "volume delete db data --task 0 --node old"
        self.await_problem(f"the old copy db/data.0; use `clusterctl {command}`")
        self.run_ok(*command.split())
        until(lambda: shutil.disk_usage(self.root / "old.disk").free > 64 << 20)

    def test_a_full_server_deletes_released_files_unless_a_client_or_a_backup_needs_them(self):
        self.use(self.add("release-large"))
        full = self.small("release", "--tag", "maker=1", "--join", self.node.line("endpoint"))
        self.assertEqual(full.ctl("status", "--wait").returncode, 0)
        self.run_job('job cluster_backup { exec = ["sleep", "999"]  nodes = ["release-large"] }')
        confirmed = self.finish("Intermediate", {"size": "1M"})["result"]
        full.post("/v1/files", bytes(1 << 20))
        self.finish("Intermediate", {"size": "80M"})
        self.await_problem("stored files, most by workflow 2 (Intermediate); use `clusterctl file release 2`")
        self.run_ok("file", "release", "--all", "--yes")
        time.sleep(5)
        self.assertEqual(len(os.listdir(full.directory / "programs")), 2)
        self.run_ok("job", "stop", "cluster_backup")
        until(lambda: shutil.disk_usage(full.directory).free > 64 << 20, 60)
        self.assertEqual(os.listdir(full.directory / "programs"), [confirmed])

    def test_a_start_that_waits_is_not_refused_after_it_has_taken_effect(self):
        self.use(self.small("wait"))
        self.finish("InPlain", {"script": "fallocate -l 90M scratch; sleep 3"})


if __name__ == "__main__":
    unittest.main()
