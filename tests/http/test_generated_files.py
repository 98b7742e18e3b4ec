"""Refers to files in every place and spelling, while nodes are replaced, files are released and unused ones expire.

Each acknowledged reference can be downloaded, also from a restored backup. SEEDS=FIRST-LAST chooses the order.
"""

import hashlib
import itertools
import json
import os
import random
import shutil
import unittest

from file_cluster import FileTest
from harness import SLOWNESS, until
from test_chunks import write
from test_code import op

SPELLINGS = [
    lambda file: json.dumps(file, separators=(",", ":")),
    lambda file: json.dumps({"inner": [{**file, "note": "é"}]}, indent=2, sort_keys=True),
    lambda file: json.dumps(json.dumps(file)),
    lambda file: json.dumps(json.dumps(file)).replace('\\"', "\\u0022"),
    lambda file: json.dumps(f"sha256:{file['sha256']}"),
]


class Generated(FileTest):
    options = ("--program-kept", f"{12 * SLOWNESS}s")

    def in_key(self, name, text):
        self.node.ok("PUT", f"/v1/kv/{name}", text)

    def in_transaction(self, name, text):
        self.node.post("/v1/transactions", {"then": [{"key": name, "value": text}]})

    def in_argument(self, _, text):
        self.finish("Hold", f'{{"value": {text}}}', "&release_files=true")

    def in_signal(self, _, text):
        instance = self.node.post("/v1/workflows/Listen/start?release_files=true")["id"]
        self.run_ok("workflow", "signal", instance, "value", text)

    def in_result(self, name, text, workflow="Printed"):
        (self.root / name).write_text(text)
        self.finish(workflow, {"path": str(self.root / name)}, "&release_files=true")

    def in_result_of_job(self, name, text):
        self.in_result(name, text, "PrintedInJob")

    def in_job(self, _, text):
        self.node.post("/v1/jobs/print/dispatch?wait=50s", f'{{"path": "/dev/null", "held": {text}}}')

    def in_chunk(self, _, text):
        worker, _ = self.begin()
        worker.turn(op("run", 1, "model"))
        self.assertEqual(write(worker, worker.next(), 0, json.loads(text)), [])
        worker.leave()

    def in_published_value(self, _, text):
        worker, path = self.begin()
        worker.turn(op("publish", name="file", value=json.loads(text)))
        until(lambda: self.node.get(f"{path}/published")["items"])
        worker.leave()

    def replace(self, node, name, leaves):
        """The others must have had time to fetch what the node that was replaced before it lacks."""
        until(lambda: all(self.copies(sha256) == 3 for sha256 in self.kept[:self.settled]), 60, 0.1)
        self.settled = len(self.kept)
        self.servers = [server for server in self.servers if server is not node]
        self.node = self.servers[0]
        if leaves:
            self.run_ok("member", "leave", node.name)
        node.kill()
        shutil.rmtree(node.directory)
        if not leaves:
            until(lambda: self.node.ctl("member", "remove", node.name).returncode == 0, 60, 0.3)
        if node is self.agent:
            self.agent = self.join(name, "--role", "agent")
        else:
            self.servers.append(self.join(name))
        self.await_voters()
        for member in (*self.servers, self.agent):
            member.await_ready()

    def check_downloads(self, node):
        for sha256 in self.kept:
            self.assertEqual(hashlib.sha256(node.request("GET", f"/v1/files/{sha256}").body).hexdigest(), sha256)

    def check_recovery(self, seed):
        os.environ["XDG_CACHE_HOME"] = str(self.root / "cache")
        repository = ("--repository", self.root / f"repository{seed}")
        (self.root / "password").write_text("correct horse")
        self.node.ok("PUT", "/v1/secrets/password", b"correct horse")
        self.run_ok("backup", "configure", *repository, "--password-secret", "password", "--schedule", "@yearly",
                    "--later", "--no-prune")
        self.run_ok("backup", "run")
        for node in (*self.servers, self.agent):
            node.kill()
        shutil.rmtree(self.node.directory)
        self.run_ok("backup", "restore", *repository, "--password-file", self.root / "password")
        restored = self.add(self.node.name)
        restored.await_ready()
        self.check_downloads(restored)

    def run_seed(self, seed):
        dice = random.Random(seed)
        self.begin_cluster(f"s{seed}n")
        self.kept, self.settled, dropped = [], 0, [self.upload(self.node)["sha256"]]
        places = [getattr(self, name) for name in dir(self) if name.startswith("in_")]
        writes = list(itertools.product(places, SPELLINGS))
        dice.shuffle(writes)
        faults = dict(zip(dice.sample(range(len(writes)), 3), ("server", "leave", "agent")))
        for number, (place, spell) in enumerate(writes):
            fault = faults.get(number)
            source = self.agent if fault == "agent" else dice.choice(self.servers + ([] if fault else [self.agent]))
            file = self.upload(source)
            place(f"value{number}", spell(file))
            self.assertGreaterEqual(self.copies(file["sha256"]), 2, f"{place.__name__}: {spell(file)}")
            self.kept.append(file["sha256"])
            if fault:
                self.replace(source, f"s{seed}r{number}", fault == "leave")
            if number % 15 == 0:
                outcome = self.finish("Pipeline", {"text": f"text {number}"})
                self.node.post(f"/v1/instances/{outcome['id']}/release")
                self.kept.append(outcome["result"]["sha256"])
                dropped.append(hashlib.sha256(f"text {number}".encode()).hexdigest())
        dropped.append(self.upload(self.node)["sha256"])  # When this has expired, so has every unused file.
        until(lambda: not any(map(self.copies, dropped)), 90, 0.2)
        until(lambda: all(self.copies(sha256) == 3 for sha256 in self.kept), 60, 0.2)
        self.run_ok("kv", "put", "expired", f"sha256:{dropped[-1]}")
        self.check_downloads(self.agent)
        self.check_recovery(seed)

    def test_every_acknowledged_reference_can_be_downloaded(self):
        first, last = map(int, os.environ.get("SEEDS", "1-1").split("-"))
        for seed in range(first, last + 1):
            print(f"seed {seed}", flush=True)
            self.run_seed(seed)
            self.doCleanups()


if __name__ == "__main__":
    unittest.main()
