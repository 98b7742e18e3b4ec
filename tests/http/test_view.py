"""The role `view` and personal tokens see names and states. They never get the marker that is in each value."""

import json
import os
import pwd
import re
import subprocess
import unittest
from pathlib import Path
from typing import Any

from harness import CLUSTERCTL, SLOWNESS, Node, NodeTest, until

MARKER = "salary-4711"
FLOWS = f"""
process Send(note: Text) -> Text {{ exec = ["sh", "-c", "echo $0 >&2; echo $0", note] stdout = text }}
process Break(note: Text) -> Text {{ exec = ["sh", "-c", "echo $0 >&2; exit 3", note] stdout = text retries = 0 }}
process Unserved(note: Text) -> Text {{}}
workflow Pay(note: Text = "{MARKER}") -> Text {{ Send(note) }}
workflow Fail(note: Text) -> Text {{ Break(note) }}
workflow Hang(note: Text) -> Text {{ Unserved(note) }}
"""
JOBS = {
    "report": f'env = {{NOTE: "{MARKER}"}} exec = ["printenv", "NOTE"]',
    "broken": f'exec = ["/{MARKER}"] retries = 0',
    "needy": f'secrets = {{P: "{MARKER}"}} exec = ["true"]',
    "web": f'type = service ports = ["http"] exec = ["sh", "-c", "echo $0; exec sleep 600", "{MARKER}"]',
    "nightly": f'type = periodic schedule = "0 0 1 1 *" exec = ["echo", "{MARKER}"]',
}
STATEMENTS = Path(__file__).with_name("public_statements.txt")
USER = pwd.getpwuid(os.getuid()).pw_name


class View(NodeTest):
    server: Node
    agent: Node
    tokens: dict[str, str]
    jobs: dict[str, int]

    @classmethod
    def admin(cls, *arguments: str) -> str:
        result = cls.server.ctl(*arguments)
        assert result.returncode == 0, result.stderr
        return result.stdout.strip()

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.server = server = cls.start("a", "--offer-cpus", "8")
        server.await_ready()
        server.post("/v1/definitions", FLOWS)
        for name in ("Pay", "Fail", "Hang"):
            options = ("--key", f"{MARKER}-{name}", "--label", f"{MARKER}={MARKER}", "--queue", f"{MARKER}-{name}")
            cls.admin("workflow", "start", name, MARKER, *options)
        cls.admin("kv", "put", MARKER, MARKER)
        for name, settings in JOBS.items():
            server.post("/v1/jobs", f"job {name} {{ {settings} }}")
        here = ("submit", "--here", "--stdout", "/dev/null", "--stderr", "/dev/null", "--name")
        cls.admin(*here, "lost", "--array", "2", "--stdout", f"/{MARKER}/missing", "true")
        cls.admin(*here, "busy", "sh", "--", "-c", "exec sleep 600", MARKER)
        cls.admin(*here, "held", "--paused", "true")
        cls.jobs = dict(server.sql("SELECT coalesce(job_label, name), id FROM job"))
        for name in ("web", "busy"):
            cls.addClassCleanup(cls.admin, "job", "stop", "--wait", str(cls.jobs[name]))
        states = [["completed"], ["failed"], ["running"]]
        until(lambda: server.sql("SELECT state FROM pi_instance ORDER BY id") == states)
        until(lambda: server.sql("SELECT count(*) FROM job WHERE finished_ms IS NOT NULL") == [[3]])
        until(lambda: server.sql("SELECT count(*) FROM allocation WHERE state = 'running'") == [[2]])
        cls.agent = cls.start("agent", "--role", "agent", "--join", server.line("endpoint"))
        cls.agent.await_ready()
        cls.tokens = {
            "view": cls.admin("token", "create", "board", "--role", "view"),
            "owner": cls.admin("token", "create", "owner", "--role", "submit", "--user", USER),
            "other": cls.admin("token", "create", "other", "--role", "submit", "--user", "somebody"),
        }

    def ctl(self, who: str, *arguments: str) -> str:
        """The agent forwards the requests."""
        command = [CLUSTERCTL, "--address", self.agent.line("endpoint"), *arguments]
        environment = {**os.environ, "CLUSTERD_TOKEN": self.tokens[who]}
        result = subprocess.run(
            command, env=environment, capture_output=True, text=True, timeout=60 * SLOWNESS, check=False
        )
        return result.stdout + result.stderr

    def bearer(self) -> dict[str, str]:
        return {"Authorization": f"Bearer {self.tokens['view']}"}

    def test_commands_give_names_and_no_value(self) -> None:
        lost = str(self.jobs["lost"])
        private = [
            *("workflow list", "workflow show 1", "workflow show 2", "workflow history 2", "workflow logs 1"),
            *("job logs report", "job status broken", "job status needy", "job history broken"),
            *("workload", "process show report", "kv list", "allocation logs 1"),
        ]
        others = ["status", "process list", "problems", "audit", "job list", f"job logs {lost}", "node list"]
        for command in private:
            words = [*command.split(), *(["-o", "json"] if " list" in command else [])]
            self.assertIn(MARKER, "".join(getattr(self.server.ctl(*words), part) for part in ("stdout", "stderr")))
        for who in ("view", "other"):
            for command in private + others:
                for form in ("table", "json"):
                    self.assertNotIn(MARKER, self.ctl(who, *command.split(), "-o", form), (who, command))
            self.assertEqual("Pay" in self.ctl(who, "workflow", "list"), who == "view")
            self.assertRegex(self.ctl(who, "job", "list"), "report.*completed")
            self.assertRegex(self.ctl(who, "workload"), "needy.*something that it needs is not ready")
        for command in ("workflow show 2", "workflow history 2", "job status web", "job status needy", "problems"):
            self.assertNotIn("clusterctl:", self.ctl("view", *command.split()))
        for who in self.tokens:
            for command in ("status", "history"):
                self.assertEqual("cannot open the file" in self.ctl(who, "job", command, lost), who == "owner")

    def test_sql_gives_no_value(self) -> None:
        tables = [name for name, in self.server.sql("SELECT name FROM sqlite_schema WHERE type IN ('table', 'view')")]
        for table in tables:
            rows = self.server.ok("POST", "/v1/sql", {"sql": f"SELECT * FROM {table}"}, self.bearer())
            self.assertNotIn(MARKER, json.dumps(rows), table)
        for who in ("view", "other"):
            for sql in ("SELECT * FROM job, allocation, incomplete_task", "SELECT * FROM main.kv"):
                self.assertNotIn(MARKER, self.ctl(who, "sql", "-o", "json", sql))
        self.assertNotIn(MARKER, self.ctl("owner", "sql", "SELECT * FROM job WHERE job_owner IS NULL"))

    def test_routes_give_no_value(self) -> None:
        """The harness also checks each response against OpenAPI, so a hidden column must not break a type."""
        values = {"id": ["1", "2", "3"], "job": list(map(str, self.jobs.values())), "name": ["Pay", "report"]}
        answered = set()
        for path, methods in self.server.get("/openapi.json")["paths"].items():
            if "get" not in methods or "x-roles" not in methods["get"] or path == "/v1/events":
                continue
            name = re.search(r"{(\w+)}", path)
            for value in values.get(name[1] if name else "", ["1"]):
                response = self.server.request("GET", re.sub(r"{\w+}", value, path), None, self.bearer())
                self.assertNotIn(MARKER.encode(), response.body, path)
                self.assertEqual(response.status == 403, "view" not in methods["get"]["x-roles"], path)
                if response.status == 200:
                    answered.add(path)
        self.assertLessEqual({"/v1/jobs", "/v1/instances/{id}/history", "/v1/workload", "/v1/members"}, answered)
        for method, path in (("PUT", "/v1/kv/a"), ("POST", "/v1/workflows/Pay/start"), ("POST", "/v1/jobs/web/stop")):
            self.assertEqual(self.server.request(method, path, None, self.bearer()).status, 403)

    def test_streams_of_events_are_not_shared_with_other_roles(self) -> None:
        for roles in (("admin", "view"), ("view", "admin")):
            streams: dict[str, Any] = {}
            connections = []
            for role in roles:
                connections.append(self.server.send("GET", "/v1/events", None, self.bearer() if role == "view" else {}))
                streams[role] = connections[-1].getresponse()
            for _ in range(3):  # Streams share their pages once they have caught up.
                self.admin("workflow", "start", "Pay", MARKER)
                for role, stream in streams.items():
                    text = ""
                    while '"kind":"result"' not in text:
                        text += stream.readline().decode() or self.fail("the stream has ended")
                    self.assertEqual(MARKER in text, role == "admin", text)
            for connection in connections:
                connection.close()

    def test_the_views_give_the_same_rows_as_the_tables(self) -> None:
        """The administrator's connection runs these statements on the real tables."""
        lines = STATEMENTS.read_text().splitlines()
        self.assertEqual(len(lines), 45)
        ids = json.dumps(list(self.jobs.values()))
        of_job = [[str(self.jobs[name])] for name in ("lost", "busy")]
        parameters = {
            "?1 AS token": [["owner", USER]],
            "WITH submitted": [["busy", "", USER], ["web", "", USER]],
            "WITH held": [["", "{}", "{}"]],
            "WITH of_job": [["{}"]],
            "FROM node WHERE ?1 IN": [["a"]],
            "s.settings": [["0", "[]", "0", "[]", "[]"]],
            "json_each(?1)": [[ids, "0", "0", "0"]],
            "instr(lower(": [["", "", "", "", "", "0", "", "100"]],
            "SELECT id, node FROM allocation WHERE id =": [["1"]],
        }
        for line in lines:
            kind, text = line.split("\t")
            others = [[str(self.jobs[name])] for name in ("broken", "web")] if kind == "public" else []
            found = False
            for values in next((rows for part, rows in parameters.items() if part in text), of_job + others):
                sql = re.sub(r"\?(\d)", lambda number: "'%s'" % [*values, *[""] * 8][int(number[1]) - 1], text)
                found |= self.same_rows("other" if kind == "public" else "owner", sql)
            # Only the statements about periodic runs, lost nodes and usage can have no rows here.
            self.assertTrue(found or re.search("SELECT id, datetime|a.state = 'lost'|AS cpu_seconds", text), text)

    def same_rows(self, who: str, sql: str) -> bool:
        """Returns whether there are any. The leader may record a problem between two queries."""
        while True:
            before = self.admin("sql", "-o", "json", sql)
            seen = self.ctl(who, "sql", "-o", "json", sql).strip()
            if seen == before or before == self.admin("sql", "-o", "json", sql):
                self.assertEqual(seen, before, sql)
                return bool(json.loads(before))


if __name__ == "__main__":
    unittest.main()
