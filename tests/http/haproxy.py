"""HAProxy with examples/proxy/haproxy.cfg keeps the 40 tasks of a service in its backend for a minute.

`tools/check proxy` runs this file.
"""

import csv
import socket
import subprocess
import time
import unittest
from pathlib import Path

from harness import NodeTest, until

EXAMPLE = Path(__file__).parents[2] / "examples" / "proxy" / "haproxy.cfg"
TASKS = 40


class Haproxy(NodeTest):
    def in_service(self, transport: str) -> list[str]:
        """Returns the addresses of the servers that are not in maintenance."""
        with socket.socket(socket.AF_UNIX) as admin:
            if admin.connect_ex(str(self.root / f"{transport}.admin")) != 0:
                return []
            admin.sendall(b"show stat\n")
            with admin.makefile() as file:
                rows = [row for row in csv.DictReader(file) if row["svname"].startswith("task")]
        return sorted(row["addr"] for row in rows if not row["status"].startswith("MAINT"))

    def start_haproxy(self, transport: str, dns: str) -> None:
        base = self.root / transport
        text = EXAMPLE.read_text().replace("127.0.0.1:8600", dns).replace("127.0.0.1:8080", f"{base}.front")
        if transport == "udp":
            text = text.replace("tcp@", "").replace("65535", "4096")
        config = base.with_suffix(".cfg")
        config.write_text(f"global\n    maxconn 100\n    stats socket {base}.admin level admin\n{text}")
        with base.with_suffix(".log").open("wb") as log:
            process = subprocess.Popen(["haproxy", "-db", "-f", str(config)], stdout=log, stderr=log)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)

    def test_server_template_keeps_all_tasks(self) -> None:
        node = self.start("n", "--dns", "127.0.0.1:0")
        node.await_ready()
        settings = f'type = service count = {TASKS} cpu = 0.001 ports = ["http"] exec = ["sleep", "300"]'
        node.post("/v1/jobs", f"job web {{ {settings} }}")
        self.addCleanup(until, lambda: not node.sql("SELECT 1 FROM allocation WHERE finished_ms IS NULL"))
        self.addCleanup(node.post, "/v1/jobs/web/stop")
        until(lambda: len(node.sql("SELECT 1 FROM endpoint")) == TASKS, 120)
        tasks = sorted(address for [address] in node.sql("SELECT address || ':' || port FROM endpoint"))
        transports = ("tcp", "udp")
        for transport in transports:
            self.start_haproxy(transport, node.line("dns-endpoint"))
            until(lambda: self.in_service(transport) == tasks)
        for _ in range(60):
            time.sleep(1)
            self.assertEqual([self.in_service(transport) for transport in transports], [tasks, tasks])
        for transport in transports:
            self.assertNotIn("going DOWN", (self.root / f"{transport}.log").read_text())


if __name__ == "__main__":
    unittest.main()
