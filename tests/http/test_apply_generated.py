"""Edits random projects, and compares each plan with what then happens. SEEDS=FIRST-LAST chooses them."""

import os
import random
import unittest

from harness import NodeTest, until

TABLES = ("process", "unit", "file", "audit", "project", "project_source", "project_definition", "project_service")


class Project:
    """Its state maps a kind and a slot to a number that appears in the text."""

    def __init__(self, name):
        self.name = name
        self.state = {}
        self.revisions = {}

    def edit(self, chance):
        for _ in range(chance.randint(1, 5)):
            key = chance.choice(["value", "flow", "schedule", "batch", "service"]), chance.randrange(2)
            if key in self.state and len(self.state) > 1 and chance.random() < 0.5:
                del self.state[key]
            else:
                self.state[key] = chance.randint(1, 4)

    def name_of(self, kind, slot):
        return f"{kind.title() if kind in ('value', 'flow') else kind}{slot}{self.name}"

    def source(self, kind, slot):
        def using(other, form, otherwise):
            return form.format(self.name_of(other, slot)) if (other, slot) in self.state else otherwise

        name, number = self.name_of(kind, slot), self.state[kind, slot]
        runs = using("flow", "workflow = {}", 'exec = ["true"]')
        needs = using("batch", 'needs = "{}"', "")
        return {
            "value": f'process {name}(go: Bool) -> Number {{\n exec = ["echo", "{number}"]\n}}',
            "flow": f'workflow {name}() -> Number {{\n case signal("go") as Bool {{\n'
                    f' true -> {using("value", "{}(true)", 0)} + {number * 10}\n false -> 0 }} }}',
            "schedule": f'job {name} {{ type = periodic\n schedule = "{number} 2 29 2 *"\n {runs} }}',
            "batch": f'job {name} {{ exec = ["true", "{number}"]  cpu = 0.01 }}',
            "service": f'job {name} {{ type = service\n exec = ["sleep", "90{number // 2}"]\n count = {number % 2 + 1}'
                       f"\n {needs}  cpu = 0.01  update = {{min_healthy: 0s}} }}",
        }[kind]

    def sources(self):
        return {self.name_of(*key): self.source(*key) for key in self.state}


class Generated(NodeTest):
    def read(self):
        """The definitions, active jobs, running tasks and batch runs of all projects."""
        sql = self.node.sql
        until(lambda: not sql(
            "SELECT 1 FROM project_service WHERE state <> 'done' UNION SELECT 1 FROM job AS j"
            " LEFT JOIN rollout AS r ON r.job = j.id WHERE j.finished_ms IS NULL AND type <> 'periodic'"
            " AND (r.state IS NOT 'completed' OR j.state <> 'running' OR count <> running"
            " OR count <> (SELECT count(*) FROM allocation WHERE job = j.id AND finished_ms IS NULL))"), 90, 0.05)
        owned = "SELECT name, version, source FROM project_definition JOIN process USING (name, version)"
        return (
            {name: rest for name, *rest in sql(owned + " WHERE NOT pruned")},
            {name: rest for name, *rest in sql("SELECT name, version, count FROM job WHERE finished_ms IS NULL")},
            sql("SELECT name, task, a.id FROM allocation AS a JOIN job AS j ON j.id = job WHERE a.state = 'running'"),
            sql("SELECT name, version FROM job WHERE type = 'batch'"),
        )

    def change(self, project, path, body):
        def dump():
            return self.node.sql(" UNION ALL ".join(f"SELECT count(*) FROM {table}" for table in TABLES)), self.read()

        before = dump()
        plan = self.node.post(f"{path}dry_run=true", body)["plan"]
        self.assertEqual(dump(), before)
        project.revisions[self.node.post(f"{path}dry_run=false", body)["revision"]] = dict(project.state)
        (definitions, jobs, tasks, runs), after = before[1], self.read()
        sources = project.sources()
        for row in plan["definitions"]:
            self.assertTrue(row["name"].endswith(project.name))
            old = definitions.pop(row["name"], None)
            if row["change"] != "pruned":
                definitions[row["name"]] = [row["version"], sources[row["name"]]]
            if row["change"] == "changed" and old[1] != sources[row["name"]]:
                for sign, text in ("+", old[1]), ("-", sources[row["name"]]):
                    self.assertEqual("\n".join(line[1:] for line in row["diff"].splitlines() if line[0] != sign), text)
        replaced = []
        for row in plan["jobs"]:
            self.assertTrue(row["name"].endswith(project.name))
            replaced += [row["name"]] * row.get("replaced_tasks", 0)
            if row["type"] == "batch":
                runs.append([row["name"], row["version"]])
            elif row["change"] == "stopped":
                del jobs[row["name"]]
            else:
                jobs[row["name"]] = [row["version"], row.get("count", 0)]
        self.assertEqual((definitions, jobs, sorted(runs)), (after[0], after[1], sorted(after[3])))
        renewed = [old[0] for old in tasks for new in after[2] if old[:2] == new[:2] and old != new]
        self.assertCountEqual(replaced, renewed)
        self.assertEqual({name: row[1] for name, row in after[0].items() if name.endswith(project.name)}, sources)
        again = self.node.post(f"/v1/projects/{project.name}/apply?dry_run=true", "\n".join(sources.values()))
        self.assertFalse(again["changes"] or any(again["plan"].values()), again)

    def run_seed(self, seed):
        chance = random.Random(seed)
        projects = [Project(f"{letter}{seed}") for letter in "ab"]
        results = {}
        for _ in range(16):
            project = chance.choice(projects)
            path = f"/v1/projects/{project.name}/apply"
            if project.revisions and chance.random() < 0.25:
                revision = chance.choice(sorted(project.revisions)[-10:])
                project.state = dict(project.revisions[revision])
                self.change(project, f"{path}/revert?", {"revision": revision})
            else:
                project.edit(chance)
                self.change(project, f"{path}?prune=true&", "\n".join(project.sources().values()))
            for (kind, slot), number in project.state.items():
                if kind == "flow":
                    started = self.node.post(f"/v1/workflows/{project.name_of(kind, slot)}/start")
                    results[str(started["id"])] = number * 10 + project.state.get(("value", slot), 0)
        for project in projects:
            self.node.post(f"/v1/projects/{project.name}/apply?prune=true", {"files": []})
        for instance, result in results.items():
            self.node.ctl("workflow", "signal", instance, "go", "true")
            self.assertEqual(self.node.ctl("workflow", "wait", instance).stdout, f"{result}\n")
        self.assertEqual(self.read()[:3], ({}, {}, []))

    def test_plans_come_true(self):
        self.node = self.start("a")
        self.node.await_ready()
        first, last = map(int, os.environ.get("SEEDS", "1-1").split("-"))
        for seed in range(first, last + 1):
            print("seed", seed, flush=True)
            self.run_seed(seed)


if __name__ == "__main__":
    unittest.main()
