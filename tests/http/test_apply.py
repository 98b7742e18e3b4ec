"""Projects of .flow files: their owners, plans, pruning and reverts. test_apply_generated.py edits random ones."""

import json
import subprocess
import sys
import unittest
from pathlib import Path

from harness import CLUSTERCTL, SLOWNESS, NodeTest, until

SERVES = 'type = service  exec = ["sleep", "300"]  cpu = 0.01  update = {min_healthy: 0s, drain: 0s}'
RARELY = 'type = periodic  schedule = "0 2 29 2 *"'


class Apply(NodeTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.node = cls.start("a")
        cls.node.await_ready()

    def ctl(self, *words, code=0):
        done = subprocess.run(
            [CLUSTERCTL, "--data-dir", self.node.directory, *words],
            cwd=self.root, capture_output=True, text=True, timeout=100 * SLOWNESS, check=False,
        )
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout if "json" in words else done.stdout + done.stderr

    def write(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)
        return path

    def apply(self, project, text, *options, code=0):
        self.write(f"{project}/all.flow", text)
        return self.ctl("apply", "-p", project, project, *options, code=code)

    def plan(self, project, text, *options, code=1):
        return json.loads(self.apply(project, text, "--dry-run", "-o", "json", *options, code=code))["plan"]

    def jobs(self, name, columns="version, state"):
        return self.node.sql(f"SELECT {columns} FROM job WHERE name = '{name}' ORDER BY id")

    def restart(self):
        self.node.kill()
        (self.node.directory / "http-endpoint").unlink()
        type(self).node = self.start("a")
        self.node.await_ready()

    def shown(self, project, name, *columns):
        rows = json.loads(self.ctl("project", "show", project, "-o", "json"))
        return next([row[column] for column in columns] for row in rows if row["name"] == name)

    def revisions(self, project, column="outcome"):
        return [row[column] for row in json.loads(self.ctl("project", "revisions", project, "-o", "json"))]

    def migration(self, name, release):
        """It succeeds while the file NAME-RELEASE exists, or with another gate."""
        return f"""job {name} {{ parameters = {{gate: "{self.root}/{name}-{release}"}}
            exec = ["test", "-e", gate]  retries = 0  cpu = 0.01 }}\n"""

    def test_a_directory_has_its_own_attachments(self):
        def release(number):
            for name in "left", "right":
                self.write(f"own/{name}/run.sh", f"echo {name}{number} $(cat lib/* conf) >{self.root}/said")
                self.write(f"own/{name}/lib/{name}", f"{name}-lib ")
                self.write(f"own/{name}/conf.in", f"{name}-conf")
                self.write(f"own/{name}/job.flow", f"""job own_{name} {{ exec = ["sh", "run.sh"]
                    files = ["run.sh", "lib"]  templates = {{conf: "conf.in"}} }}""")
            self.ctl("apply", "-p", "own", "own")

        def check(number):
            for name in "left", "right":
                self.ctl("job", "dispatch", f"own_{name}", "--wait")
                self.assertEqual((self.root / "said").read_text(), f"{name}{number} {name}-lib {name}-conf\n")

        release(1)
        release(2)
        self.restart()
        check(2)
        self.ctl("project", "revert", "own")
        check(1)
        release(1)
        self.assertIn("no changes", self.ctl("apply", "-p", "own", self.root / "own"))
        (self.root / "own/right/run.sh").unlink()
        self.assertIn("`run.sh` was not included", self.ctl("apply", "-p", "own", "own", code=1))

    def test_a_schedule_outlasts_a_failed_migration_but_keeps_its_other_needs(self):
        def text(release):
            return self.migration("alter", release) + f"""job base {{ {SERVES} }}
                job bills {{ {RARELY}  needs = ["alter", "base"]  exec = ["true", "{release}"]  cpu = 0.01 }}
                job same {{ {RARELY}  needs = "alter"  exec = ["true"]  cpu = 0.01 }}"""

        def waits(name, need):
            run = self.ctl("job", "dispatch", name).split()[0]
            until(lambda: f"it needs job {need}" in self.ctl("job", "status", run))
            self.ctl("job", "stop", run)

        self.write("alter-1", "")
        self.apply("bills", text(1))
        self.ctl("job", "dispatch", "alter", "/absent", "--wait", code=1)
        self.ctl("job", "dispatch", "bills", "--wait")  # The run of the release had succeeded.
        self.apply("bills", text(2), code=1)
        until(lambda: self.shown("bills", "bills", "state") == ["blocked"])
        for name in "bills", "same":
            self.ctl("job", "dispatch", name, "--wait")
            self.assertEqual(self.jobs(name)[-1], [1, "completed"])
        self.assertEqual(self.shown("bills", "bills", "version", "running_versions", "revision"), [2, "1", 2])
        self.ctl("job", "run", self.write("out.flow", f'job out {{ {RARELY}  needs = "alter"  exec = ["true"] }}'))
        waits("out", "alter")
        self.ctl("job", "stop", "base")
        waits("bills", "base")

    def test_a_schedule_keeps_its_workflow_until_the_migration_completes(self):
        def text(release):
            return self.migration("widen", release) + f"""job reader {{ {SERVES}  needs = "widen" }}
                workflow Sum(n{release}: Number = 0) -> Number {{ {release} + n{release} }}
                job plain {{ {RARELY}  workflow = Sum }}
                job given {{ {RARELY}  workflow = Sum  args = {{n{release}: {release}0}} }}"""

        def result(name):
            self.ctl("job", "dispatch", name, "--wait")
            return int(self.ctl("workflow", "wait", str(self.jobs(name, "instance")[-1][0])))

        self.write("widen-1", "")
        self.apply("sums", text(1))
        for release in 2, 3:
            self.apply("sums", text(release), code=1)
            self.assertEqual([result("plain"), result("given")], [1, 11])
        self.write("widen-3", "")
        self.ctl("job", "dispatch", "widen", "--wait")
        until(lambda: self.revisions("sums") == ["succeeded", "failed", "succeeded"])
        self.assertEqual([result("plain"), result("given")], [3, 33])
        self.apply("sums", text(4), code=1)
        self.ctl("project", "revert", "sums", "1", "--skip", "widen")
        self.assertEqual([result("plain"), result("given")], [1, 11])

    def test_a_run_that_waits_for_a_migration_shares_its_outcome(self):
        def text(release):
            script = f"until test -s {self.root}/exit{release}; do sleep 0.1; done; . {self.root}/exit{release}"
            return f"""job lengthy {{ exec = ["sh", "-c", "{script}"]  retries = 0  cpu = 0.01 }}
                job early {{ {RARELY}  needs = "lengthy"  exec = ["true", "{release}"]  cpu = 0.01 }}"""

        self.write("exit1", "true")
        self.apply("early", text(1))
        for release, command, state in (2, "true", "completed"), (3, "false", "failed"):
            self.apply("early", text(release), "--no-wait")
            until(lambda: self.jobs("lengthy")[-1] == [release, "running"])
            self.ctl("job", "dispatch", "early")
            self.write(f"exit{release}", command)
            until(lambda: self.jobs("early")[-1] == [release, state])
        self.assertIn("it needs lengthy, which has failed", self.jobs("early", "error")[-1][0])

    def test_only_the_wanted_migration_resumes_an_apply(self):
        def text(release):
            return self.migration("first", release) + self.migration("second", release) + "".join(
                f'job {name} {{ {SERVES}  needs = {json.dumps(needs)}  env = {{R: "{release}"}} }}\n'
                for name, needs in dict(goes="first", after_it="goes", halted="first", undone="first",
                                        both=["first", "second"]).items())

        def steps():
            return dict(self.node.sql("SELECT job_name, state FROM project_service"
                                      " WHERE project = 'resumed' AND state <> 'done'"))

        for release in 1, 2:
            self.write(f"first-{release}", "")
            self.write(f"second-{release}", "")
            self.apply("resumed", text(release))
        self.apply("resumed", text(3), code=1)
        until(lambda: list(steps().values()) == ["blocked"] * 5 and self.jobs("second")[-1] == [3, "failed"])
        self.ctl("job", "stop", "halted")
        self.ctl("job", "revert", "undone", "1")
        before = steps()
        self.ctl("job", "start", "first@2")
        until(lambda: self.jobs("first")[-1] == [2, "completed"])
        for name in "first", "second":
            self.ctl("job", "dispatch", name, "/", "--wait")
        self.assertEqual(steps(), before)
        self.write("first-3", "")
        self.ctl("job", "dispatch", "first", "--wait")
        until(lambda: steps() == {"halted": "cancelled", "undone": "cancelled", "both": "blocked"})
        self.write("second-3", "")
        self.ctl("job", "dispatch", "second", "--wait")
        for name, versions in dict(goes="3", after_it="3", both="3", undone="1", halted=None).items():
            until(lambda: self.shown("resumed", name, "running_versions") == [versions])
        self.assertEqual(self.revisions("resumed"), ["succeeded", "succeeded", "failed"])

    def test_a_revert_skips_a_migration_for_one_revision(self):
        def text(migration, release):
            return self.migration("schema", migration) + f"""
                job front {{ {SERVES}  needs = "schema"  env = {{R: "{release}"}} }}
                job mails {{ {RARELY}  needs = "schema"  exec = ["true", "{release}"]  cpu = 0.01 }}"""

        for release in 1, 2:
            gate = self.root / self.write(f"schema-{release}", "")
            self.apply("cross", text(release, release))
            gate.unlink()
        for name in "front", "absent":
            self.assertIn(f"{name} cannot be skipped", self.ctl("project", "revert", "cross", "--skip", name, code=1))
        self.assertEqual(self.node.request("POST", "/v1/projects/cross/apply/revert", {"skip": [1]}).status, 400)
        command = self.ctl("project", "revert", "cross", code=1).split("clusterctl ")[-1]
        self.assertEqual(command, "project revert cross 1 --skip schema\n")
        self.ctl(*command.split())
        self.assertEqual(self.shown("cross", "front", "version", "running_versions"), [3, "3"])
        self.assertEqual(self.shown("cross", "schema", "state"), ["skipped"])
        self.ctl("job", "dispatch", "mails", "--wait")
        self.assertIn("schema is skipped", self.apply("cross", text(1, 1)))
        self.apply("cross", text(1, 4), code=1)
        self.assertIn("files of revision 3", self.ctl("project", "revert", "cross", "--skip", "schema"))
        self.assertEqual(self.jobs("schema"), [[1, "completed"], [2, "completed"], [3, "failed"], [3, "failed"]])
        self.assertEqual(self.revisions("cross"), ["succeeded"] * 3 + ["failed", "succeeded"])

    def test_a_skip_without_a_number_repeats_the_failed_revert(self):
        for release in 1, 2:
            gate = self.root / self.write(f"tables-{release}", "")
            site = f'job pages {{ {SERVES}  needs = "tables"  env = {{R: "{release}"}} }}'
            self.apply("again", self.migration("tables", release) + site)
            gate.unlink()
        self.assertNotIn("undoes", self.ctl("project", "revert", "again", code=1))
        self.assertIn("files of revision 3", self.ctl("project", "revert", "again", "--skip", "tables"))
        self.assertEqual(self.shown("again", "pages", "version", "running_versions"), [3, "3"])
        self.assertIn("undoes the revert in revision 3", self.ctl("project", "revert", "again", "--no-wait"))

    def test_apply_skips_a_migration_that_has_failed(self):
        text = self.migration("columns", 1) + f'job forms {{ {SERVES}  needs = "columns" }}'
        self.apply("onward", text, code=1)
        self.assertIn("forms cannot be skipped", self.apply("onward", text, "--skip", "forms", code=1))
        self.assertIn("columns is skipped", self.apply("onward", text, "--skip", "columns"))
        self.node.post("/v1/projects/onward/apply?skip=columns", text + " process Onward() -> ()")
        until(lambda: self.revisions("onward") == ["succeeded"] * 2)
        self.assertEqual(self.jobs("columns") + self.jobs("forms"), [[1, "failed"], [1, "running"]])

    def test_compose_revert_skips_a_migration(self):
        def job(name, settings):
            return f'job mall_{name} {{ project = {{name: "mall", service: "{name}"}}  {settings} }}\n'

        def up(release):
            needs = f'needs = "mall_schema"  env = {{R: "{release}"}}'
            text = job("schema", f'exec = ["test", "-e", "{self.root}/mall-{release}"]  retries = 0  cpu = 0.01')
            text += job("web", f"{SERVES}  {needs}") + job("mails", f'{RARELY}  exec = ["true"]  cpu = 0.01  {needs}')
            self.node.post("/v1/projects/mall/up", text)
            until(lambda: not self.node.sql("SELECT 1 FROM project_service WHERE project = 'mall' AND state <> 'done'"))
            self.ctl("job", "rollout", "mall_web", "--wait")

        for release in 1, 2:
            gate = self.root / self.write(f"mall-{release}", "")
            up(release)
            gate.unlink()
        revert = ["compose", "-p", "mall", "revert"]
        self.assertIn(b"web cannot be", self.node.request("POST", "/v1/projects/mall/revert", {"skip": ["web"]}).body)
        self.ctl(*revert, code=1)
        self.assertIn("schema is skipped", self.ctl(*revert, "--skip", "schema"))
        self.assertEqual(self.jobs("mall_web"), [[1, "running"]])
        self.ctl("job", "dispatch", "mall_mails", "--wait")
        self.assertEqual(self.jobs("mall_mails"), [[1, "running"], [1, "completed"]])
        up(1)
        self.assertEqual(self.jobs("mall_schema"), [[1, "completed"], [2, "completed"], [1, "failed"]])

    def test_the_old_version_starts_again_after_a_failed_migration(self):
        def text(release):
            cart = f'job cart {{ {SERVES}  needs = "skus"  env = {{R: "{release}"}} }}'
            return self.migration("skus", release) + cart

        self.write("skus-1", "")
        self.apply("cart", text(1))
        self.apply("cart", text(2), code=1)
        self.ctl("job", "stop", "cart")
        until(lambda: self.jobs("cart", "state") == [["stopped"]])
        self.ctl("job", "start", "cart")
        until(lambda: self.jobs("cart")[-1] == [1, "running"])

    def test_a_restart_among_canaries_says_what_it_leaves(self):
        for release in 1, 2:
            text = f"""job bird {{ type = service  count = 2  exec = ["sleep", "20{release}"]
                update = {{min_healthy: 0s, drain: 0s, canary: 1}} }}"""
            self.ctl("job", "run", self.write("bird.flow", text))
            self.ctl("job", "rollout", "bird", "--wait")
        self.assertIn("only the canaries", self.ctl("job", "restart", "bird"))

    def test_a_revert_passes_a_release_that_was_taken_back(self):
        def text(release):
            return f'job till {{ {SERVES}  env = {{R: "{release}"}} }}'

        for release in 1, 2:
            self.apply("taken", text(release))
        self.ctl("job", "revert", "till", "--wait")
        self.apply("taken", text(3))
        output = self.ctl("project", "revert", "taken")
        self.assertIn("skipping revision 2, because version 2 of till was reverted", output)
        self.assertIn("files of revision 1", output)
        self.assertIn("files of revision 3", self.ctl("project", "revert", "taken", "--no-wait"))

    def test_a_later_outage_changes_no_outcome(self):
        gate = self.root / self.write("ledger-1", "")
        self.apply("after", f"""
            job books {{ type = service  exec = ["sh", "-c", "while [ -e {gate} ]; do sleep 0.2; done; false"]
                retries = 0  cpu = 0.01  update = {{min_healthy: 0s}} }}""")
        gate.unlink()
        until(lambda: self.jobs("books") == [[1, "failed"]])
        self.assertEqual(self.revisions("after"), ["succeeded"])

    def test_a_revision_keeps_its_message_and_outcome(self):
        text = f'job slow {{ exec = ["sleep", "300"]  cpu = 0.01 }}  job late {{ {SERVES}  needs = "slow" }}'
        message = "1a2b3c \"Größe\" isn't %s " + "x" * 300
        self.assertIn("at most 1000", self.apply("noted", text, "-m", "x" * 1001, code=1))
        self.apply("noted", text, "--no-wait", "-m", message)
        until(lambda: self.jobs("slow") == [[1, "running"]])
        self.assertIn("not kept", self.apply("noted", text, "--no-wait", "-m", "again"))
        self.assertIn("while it is active", self.ctl("project", "revert", "noted", "1", "--skip", "slow", code=1))
        self.node.post("/v1/projects/noted/apply?message=by%20HTTP", text + " process Noted() -> ()")
        self.assertEqual(self.revisions("noted"), ["interrupted", "pending"])
        self.assertEqual(self.revisions("noted", "message"), [message, "by HTTP"])
        self.assertIn(message, self.ctl("project", "revisions", "noted"))
        self.ctl("job", "stop", "slow")

    def test_a_pruned_job_is_shown_while_a_migration_holds_it(self):
        def text(release):
            return self.migration("hold", release) + f'job held{release} {{ {SERVES}  needs = "hold" }}'

        self.write("hold-1", "")
        self.apply("held", text(1))
        self.apply("held", text(2), "--prune", code=1)
        until(lambda: self.shown("held", "held1", "version", "running_versions", "state") == [None, "1", "blocked"])
        self.write("hold-2", "")
        self.ctl("job", "dispatch", "hold", "--wait")
        until(lambda: self.revisions("held") == ["succeeded"] * 2)
        self.assertEqual(self.jobs("held1") + self.jobs("held2"), [[1, "stopped"], [1, "running"]])

    def test_a_name_has_one_owner_even_after_a_restart(self):
        text = "workflow Owned() -> Number { 1 }"
        self.apply("first", text)
        self.restart()
        other = self.write("other.flow", text.replace("1", "2") + ' job unowned { exec = ["true"] }')
        for command in "run", "process register", "job run", "job plan", "apply -p second --adopt":
            self.assertIn("project first", self.ctl(*command.split(), other, code=1))
        declared = self.node.request("POST", "/v1/declarations", {"workflows": [{"name": "Owned"}]})
        self.assertIn(b"project first", declared.body)
        self.assertIn("project first", self.apply("second", text, code=1))
        self.assertEqual(self.ctl("run", "first/all.flow"), "1\n")
        self.ctl("project", "remove", "first", "--release")
        self.assertIn("--adopt", self.ctl("apply", "-p", "second", other, code=1))
        self.assertIn("Owned@1: adopted", self.apply("second", text))
        self.assertIn("another command", self.apply("second", text, "--expected", "0", code=1))

    def test_the_two_kinds_refuse_each_other(self):
        service = f'job stack_web {{ {SERVES}  project = {{name: "stack", service: "web"}} }}'
        self.assertTrue(self.node.post("/v1/projects/stack/up?dry_run=true", service)["changes"])
        self.assertEqual(self.node.request("GET", "/v1/projects/stack").status, 404)
        self.node.post("/v1/projects/stack/up", service)
        self.assertIn("Compose", self.apply("stack", "workflow Stacked() -> Number { 1 }", code=1))
        self.assertIn("project stack", self.apply("kinds", f"job stack_web {{ {SERVES} }}", "--adopt", code=1))
        self.apply("kinds", f"job kind {{ {SERVES} }}")
        for action in "down", "stop", "revert":
            self.assertIn("clusterctl apply", self.ctl("compose", "-p", "kinds", action, code=1))
        self.assertNotIn("kinds", self.ctl("compose", "ls"))
        self.assertRegex(self.ctl("project", "list"), r"kinds +1 +1")
        self.assertRegex(self.ctl("project", "show", "kinds"), r"kind +job +1 .*running")
        listed = {project["name"]: project for project in self.node.get("/v1/projects")["items"]}
        self.assertEqual([listed["stack"]["kind"], listed["kinds"]["kind"]], ["compose", "apply"])
        self.assertEqual([service["running"] for service in listed["kinds"]["services"]], [1])

    def test_only_a_needed_batch_job_runs_and_only_once(self):
        def text(migration, release):
            return f"""job purge {{ parameters = {{day: Text}}  exec = ["true", day] }}
                job migrate {{ exec = ["{migration}"]  retries = 0 }}
                job site {{ {SERVES}  needs = "migrate"  env = {{RELEASE: "{release}"}} }}"""

        self.apply("batch", text("true", 1))
        self.ctl("job", "scale", "site", "2")
        self.assertIn("job scale", self.apply("batch", text("true", 2)))
        self.assertEqual(self.jobs("migrate") + self.jobs("purge"), [[1, "completed"]])
        self.apply("batch", text("false", 3), code=1)
        self.assertEqual(self.jobs("site", "version, count"), [[2, 2]])
        self.ctl("job", "restart", "site", "--wait")
        self.apply("batch", text("false", 4), code=1)
        self.assertIn("skipping revision 3", self.ctl("project", "revert", "batch"))
        self.assertIn("no changes", self.apply("batch", text("true", 2), "--dry-run"))

    def test_pruning_keeps_runs_and_retries(self):
        step = f'process Gate() -> () {{ exec = ["test", "-e", "{self.root}/gate"]  retries = 0 }}'
        rest = f"""workflow Gated() -> () {{ Gate() }}  workflow Waits() -> Bool {{ signal("go") as Bool }}
            job waits {{ {RARELY}  workflow = Waits }}  job tool {{ exec = ["true"] }}"""
        self.apply("pruned", step + rest)
        self.ctl("workflow", "start", "Gated", "--key", "gated", "--wait", code=1)
        self.ctl("job", "dispatch", "waits")
        self.ctl("job", "pause", "waits")
        self.assertIn("but paused", self.apply("pruned", step + rest))
        self.assertIn("Gated uses Gate", self.apply("pruned", rest, "--prune", code=1))
        user = "workflow User() -> () { Gate() }"
        self.apply("user", user)
        self.assertIn("User of the project user", self.ctl("project", "remove", "pruned", code=1))
        self.ctl("project", "remove", "user")
        self.ctl("project", "remove", "pruned")
        for command in "workflow start Gated@1", "job dispatch tool", "job start waits", "apply -p user user":
            self.assertIn("was pruned", self.ctl(*command.split(), code=1))
        self.write("gate", "")
        self.ctl("workflow", "retry", "gated")
        self.ctl("workflow", "wait", "gated")
        self.ctl("workflow", "signal", str(self.jobs("waits", "instance")[1][0]), "go", "true")
        until(lambda: self.jobs("waits") == [[1, "stopped"], [1, "completed"]])
        self.ctl("run", self.write("again.flow", step + rest), "-p", "Gated")

    def test_a_worker_is_not_pruned_under_its_instances(self):
        self.write("code/nap.py", "import clusterd\nworker = clusterd.Worker()\n@worker.workflow\n"
                   "async def nap(ctx): await ctx.sleep(3600)\nworker.run()")
        self.apply("code", f"""job code {{ type = worker  exec = ["{sys.executable}", "nap.py"]  files = ["nap.py"]
            env = {{PYTHONPATH: "{Path(__file__).parents[2]}/sdk/python"}}  update = {{min_healthy: 0s}} }}""")
        self.ctl("workflow", "start", "Nap", "--key", "nap")
        self.assertIn("unfinished instances", self.ctl("project", "remove", "code", code=1))
        self.ctl("workflow", "cancel", "nap")
        self.ctl("workflow", "wait", "nap", code=1)
        self.ctl("project", "remove", "code")

    def test_volumes_and_routes(self):
        def text(name, volume):
            return f"""job {name} {{ {SERVES}  volumes = {{{volume}: "data"}}  ports = ["http"]
                route = {{host: "shop.test", port: "http"}} }}"""

        self.apply("live", text("live", "old"))
        until(lambda: self.node.sql("SELECT 1 FROM volume WHERE job = 'live' AND created"))
        (self.root / "a-volumes/live/old.0/rows").touch()
        self.assertEqual(self.plan("copy", text("copy", "old"), code=2)["routes"][0]["conflicts_with"], "live")
        self.assertIn("project live", self.apply("copy", text("copy", "old"), code=1))
        self.assertIn("volume old", self.apply("live", text("live", "new"), "--prune", code=1))
        self.assertEqual(self.plan("live", text("live", "new"), "--abandon-volume", "old")["refusals"], [])
        swapped = text("live", 'old: "elsewhere", new')
        self.assertIn("volume old", self.apply("live", swapped, code=1))
        large = text("live", "old").replace("ports", "memory = 900G  ports")
        self.assertRegex(self.apply("live", large, "--dry-run", code=1), "stays with its volume.*memory")
        plan = self.plan("live", text("renamed", "old"), "--prune", "--abandon-volume", "old")
        self.assertEqual([(row["job"], row["change"]) for row in plan["volumes"]],
                         [("renamed", "empty"), ("live", "left")])

    def test_attachments_are_relative_to_their_file_and_revert(self):
        text = """process Read{0}() -> Text {{ exec = ["cat", "note"]  files = ["note"]  stdout = text }}
            workflow Note{0}() -> Text {{ Read{0}() }}"""
        self.write("notes/note", "not this one")
        self.write("notes/.hidden/broken.flow", "{")
        self.write("notes/below/note", "first")
        self.write("notes/below/read.flow", text.format(""))
        self.write("notes/draft/broken.flow", "{")
        self.apply("notes", "", "notes/below", "--exclude", "/draft")
        self.write("notes/draft/broken.flow", "")
        added = self.plan("notes", text.format("Other"))["definitions"]
        self.assertEqual([row["name"] for row in added], ["ReadOther", "NoteOther"])
        self.write("notes/below/note", "private")
        plan = self.plan("notes", "")
        self.assertEqual(plan["definitions"][0]["attachments"], [{"path": "note", "change": "changed"}])
        self.assertNotIn("private", str(plan))
        self.apply("notes", "")
        self.ctl("project", "revert", "notes")
        self.assertEqual(self.ctl("workflow", "start", "Note", "--wait"), '"first"\n')

    def test_files_without_a_project_are_warned_of(self):
        self.assertIn("the step Sweep", self.ctl("job", "run", self.write("loose.flow", f"""
            job sweep {{ exec = ["true"] }}  process Sweep() -> () {{ job = sweep }}  process Load() -> Number
            workflow Loose() -> Number {{ Load() }}  job loose {{ {RARELY}  workflow = Loose }}""")))
        instance = self.ctl("workflow", "start", "Loose").split()[0]
        warnings = self.node.post("/v1/definitions?path=new.flow", "process Load() -> Text")["diagnostics"]
        self.assertRegex(str(warnings), f"from loose.flow.*of Loose, such as {instance}; the schedule loose")
        self.assertEqual(self.node.post("/v1/definitions?path=./new.flow", "process Load() -> ()")["diagnostics"], [])
        warnings = self.node.post("/v1/definitions?path=other/new.flow", "process Load() -> Json")["diagnostics"]
        self.assertIn("of other/new.flow replaces", str(warnings))

    def test_a_dry_run_warns_of_a_worker_without_room(self):
        text = 'job huge { type = worker  exec = ["true"]  memory = 900G }'
        self.assertRegex(self.apply("huge", text, "--dry-run", code=1), "job huge cannot be placed.*memory")
        self.ctl("node", "eligibility", "a", "--disable")
        self.addCleanup(self.ctl, "node", "eligibility", "a", "--enable")
        words = "deploy --name huge --no-files --dry-run -- true".split()
        self.assertRegex(self.ctl(*words, code=1), "job huge cannot be placed; ")

    def test_an_up_over_http_is_strict(self):
        def up(name, query):
            return self.node.request("POST", f"/v1/projects/{name}/up{query}", f"""job {name}_web {{ {SERVES}
                project = {{name: "{name}", service: "web"}}  ports = ["http"]
                route = {{host: "strict.test", port: "http"}} }}""")

        self.assertEqual(up("earlier", "?strict=true").status, 200)
        self.assertIn(b"give one of them another host", up("later", "").body)
        self.assertIn(b"every project is strict", up("earlier", "?strict=false").body)

    def test_a_strict_up_over_http_warns_of_a_volume_that_it_leaves_behind(self):
        def warnings(volume, query=""):
            response = self.node.request("POST", f"/v1/projects/left/up?strict=true{query}", f"""job left_db {{
                {SERVES}  project = {{name: "left", service: "db"}}  volumes = {{{volume}: "data"}} }}""")
            return " ".join(each["message"] for each in response.json["diagnostics"])

        self.assertNotIn("behind", warnings("old"))
        until(lambda: self.node.sql("SELECT 1 FROM volume WHERE job = 'left_db' AND created"))
        self.assertNotIn("behind", warnings("old"))
        for query in "&dry_run=true", "":
            self.assertIn("job left_db leaves its volume old behind", warnings("new", query))

    def test_other_plans(self):
        self.assertIn("+ worker planned: started",
                      self.ctl("deploy", "--name", "planned", "--no-files", "--dry-run", "--", "true", code=1))
        self.assertIn("+ workflow Planned@1: added", self.ctl("job", "plan", self.write(
            "planned.flow", f"workflow Planned() -> Number {{ 1 }}  job planned {{ {SERVES} }}"), code=1))
        self.assertEqual(self.node.sql("SELECT name FROM process WHERE name LIKE 'planned'"), [])

    def test_a_plan_warns_of_what_cannot_start(self):
        said = self.apply("stuck", f'job stuck {{ {SERVES}  on = "gpu"  secrets = {{A: "key"}} }}', "--dry-run", code=1)
        self.assertRegex(said, "stuck cannot run yet.*key.*\n.*stuck cannot be placed.*gpu")

    def test_limits(self):
        many = "".join(f"process Many{n}() -> ()\n" for n in range(1001))
        self.assertIn("at most 1000", self.apply("many", many, "--dry-run", code=2))
        self.assertIn("declare nothing", self.apply("many", "", code=1))


if __name__ == "__main__":
    unittest.main()
