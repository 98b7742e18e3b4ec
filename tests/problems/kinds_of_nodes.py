"""Each kind of problem of nodes, certificates and the cluster appears and clears in all five places. The test runs in
network and mount namespaces of its own.

    kinds_of_nodes.py SLOW_SYNC_LIBRARY WALL_SHIFT_LIBRARY
"""

import os
import signal
import subprocess
import sys
import threading
import unittest
from unittest import mock

from harness import Node, until
from places import Case, PlacesTest, need, run

MOVING = "192.0.2.1"


def shell(command: str) -> None:
    subprocess.run(command, shell=True, check=True, stderr=subprocess.DEVNULL)


class KindsOfNodes(PlacesTest):
    def start_preloaded(self, name: str, *options: str) -> Node:
        with mock.patch.dict(os.environ, LD_PRELOAD=LIBRARIES, SLOW_SYNC_FILE=f"{self.root}/{name}.delay",
                             WALL_SHIFT_FILE=f"{self.root}/{name}.shift",
                             ASAN_OPTIONS=os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"):
            return self.start(name, "--expect", "3", *options)

    def write(self, name: str, text: str) -> None:
        (self.root / name).write_text(text)

    def agent(self, name: str, *options: str) -> Node:
        agent = self.start(name, "--role", "agent", "--join", self.node.line("endpoint"), *options)
        until(lambda: self.node.sql(f"SELECT 1 FROM node WHERE name = '{name}' AND state = 'alive'"))
        return agent

    def resize(self, name: str, mebibytes: int) -> None:
        shell(f"mount -o remount,size={mebibytes}m {self.root}/{name}")

    def certify(self, days: str) -> None:
        shell(f"cd {self.root} && openssl req -new -key tls.key -subj /CN=localhost |"
              f" openssl x509 -req -key tls.key -days {days} -out tls.new && mv tls.new tls.pem")

    def ingress(self, *options: str) -> None:
        run(self.node, "ingress", "enable", "--node", "a", "--http-port", "8080", "--https-port", "8443", *options)
        run(self.node, "job", "dispatch", "clusterd_certificates")

    def cut_off(self) -> None:
        """Gossip still arrives, over UDP."""
        shell("nft add table inet cut && nft add chain inet cut in '{ type filter hook input priority 0; }' &&"
              " nft add rule inet cut in tcp dport 9200 reject with tcp reset")
        self.agent("far", "--listen", "127.0.0.1:9200")

    def run_once(self, program: str) -> None:
        self.node.post("/v1/jobs", f'job once {{ retries = 0  exec = ["{program}"] }}')

    def keep_writing(self, stop: threading.Event) -> None:
        """Only writes show how fast a disk is."""
        while not stop.wait(0.3):
            self.node.ctl("kv", "put", "key", "value")

    def test_table(self) -> None:
        first = self.start_preloaded("a")
        for name in "bc":
            self.start_preloaded(name, "--join", first.line("endpoint"))
        first.await_ready()
        self.watch(first)
        run(first, "setting", "set", "problem_after", "2s")
        for name in ("low", "full"):
            shell(f"mkdir {self.root}/{name} && mount -t tmpfs -o size=2g,mode=700 tmpfs {self.root}/{name}")
            self.addClassCleanup(shell, f"umount -l {self.root}/{name}")
            self.agent(name)
        frozen = self.agent("frozen").process
        self.addCleanup(frozen.send_signal, signal.SIGCONT)
        shell(f"openssl ecparam -name prime256v1 -genkey -out {self.root}/tls.key")
        self.certify("90")
        self.agent("https", "--tls-cert", f"{self.root}/tls.pem", "--tls-key", f"{self.root}/tls.key")
        first.post("/v1/jobs", """job shop { type = service  exec = ["sleep", "600"]  ports = ["http"]  nodes = ["a"]
            route = {host: "shop.example.com", port: "http"} }""")
        stop = threading.Event()
        self.addCleanup(stop.set)
        threading.Thread(target=self.keep_writing, args=[stop]).start()

        self.check([
            Case("node_unreachable", "frozen", "does not respond", lambda: frozen.send_signal(signal.SIGSTOP),
                 lambda: frozen.send_signal(signal.SIGCONT)),
            Case("node_unreachable", "far", "cannot connect", self.cut_off, lambda: shell("nft delete table inet cut")),
            Case("disk_low", "low", "less than 1024 MiB", lambda: self.resize("low", 512),
                 lambda: self.resize("low", 2048)),
            Case("disk_full", "full", "rejects new work", lambda: self.resize("full", 48),
                 lambda: self.resize("full", 2048)),
            Case("disk_slow", "b", "a sync takes", lambda: self.write("b.delay", "300"),
                 lambda: self.write("b.delay", "0")),
            Case("clock_wrong", "c", r"3(599|600|601) s ahead", lambda: self.write("c.shift", "3600"),
                 lambda: self.write("c.shift", "0")),
            Case("certificate", "https", "has expired", lambda: self.certify("0"), lambda: self.certify("90")),
            Case("certificate", "ingress", "shop.example.com has no certificate",
                 lambda: self.ingress("--email", "admin@example.com", "--acme-directory", "https://127.0.0.1:1/dir"),
                 lambda: self.ingress("--local")),
        ], 120)
        run(first, "ingress", "disable")
        first.ok("PUT", "/v1/secrets/hook", "http://127.0.0.1:1/")
        run(first, "notices", "enable", "--url-secret", "hook")
        self.check([
            Case("job_failed", "once", "exit code 1", lambda: self.run_once("false"), lambda: self.run_once("true")),
            Case("notices_failing", "notices", "cannot connect", lambda: None,
                 lambda: run(first, "notices", "disable")),
        ])
        first.post("/v1/jobs", 'job cluster_backup { type = periodic  schedule = "@every 2s"  exec = ["sleep", "99"] }')
        self.check([
            Case("backup_overdue", "repository", "two scheduled times", lambda: None,
                 lambda: run(first, "job", "stop", "cluster_backup")),
            Case("cluster_paused", "cluster", "paused", lambda: run(first, "setting", "set", "paused", "true"),
                 lambda: run(first, "setting", "set", "paused", "false")),
        ])


class ChangedAddress(PlacesTest):
    def test_table(self) -> None:
        shell(f"ip address add {MOVING}/32 dev lo")
        node = self.start("a", "--listen", "0.0.0.0:9189", "--advertise", f"{MOVING}:9189", "--http", "127.0.0.1:0")
        node.await_ready()
        self.watch(node)
        run(node, "setting", "set", "problem_after", "1s")
        self.await_everywhere(set(), 60)
        self.check([Case("address_changed", "a", MOVING, lambda: shell(f"ip address del {MOVING}/32 dev lo"),
                         lambda: shell(f"ip address add {MOVING}/32 dev lo"))])


class SnapshotsAndLogs(PlacesTest):
    def test_table(self) -> None:
        obstacle, working = self.root / "a" / "backups" / "unfinished", self.root / "working"
        node = self.start("a", "--backup-every", "1s", "--log-command", f"test -e {working} && cat >/dev/null")
        node.await_ready()
        self.watch(node)
        run(node, "setting", "set", "problem_after", "1s")
        self.await_everywhere(set(), 60)
        self.check([
            Case("snapshot_failing", "a", "could not be written",
                 lambda: shell(f"until mkdir -p {obstacle}; do sleep 0.1; done"), obstacle.rmdir),
            Case("log_forwarding", "a", "cannot forward",
                 lambda: node.post("/v1/jobs", 'job talk { exec = ["echo", "hello"] }'), working.touch),
            Case("extension_failing", "mail/outbox", "the relay refuses",
                 lambda: run(node, "kv", "put", "clusterd/problems/mail/outbox", "the relay refuses\nAsk for access."),
                 lambda: run(node, "kv", "delete", "clusterd/problems/mail/outbox")),
        ])


LIBRARIES = ":".join(os.path.abspath(path) for path in sys.argv[1:3])

if __name__ == "__main__":
    need("node", "chromium-headless-shell", "prometheus", "caddy", "openssl", "ip", "nft", "unshare")
    if sys.argv[3:4] != ["inside"]:
        if subprocess.run(["unshare", "--net", "--mount", "true"], check=False).returncode != 0:
            print("skipped: this test needs network and mount namespaces")
            sys.exit(77)
        again = [sys.executable, "-B", *sys.argv[:3], "inside", *sys.argv[3:]]
        os.execvp("unshare", ["unshare", "--net", "--mount", *again])
    shell("ip link set lo up")
    for variable in ("HTTP_PROXY", "HTTPS_PROXY", "http_proxy", "https_proxy"):
        os.environ.pop(variable, None)
    unittest.main(argv=[sys.argv[0], *sys.argv[4:]])
