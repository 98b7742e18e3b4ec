"""Brokers for the whole run, and for each test a bridge with topics of its own."""

import json
import os
import uuid

import pytest
from brokers import Brokers, until
from harness import Node, stop

TOPICS = "Command", "SequenceRequest", "Assignment", "Results", "DeadLetter"
FLOW = """
process Double(n: Number) -> Number { retries = 50  backoff = 50ms  backoff_max = 1s }
process Length(text: Text) -> Number
workflow Twice(n: Number) -> Number { Double(n) }
workflow Measure(text: Text) -> Number { Length(text) }
workflow Echo(text: Text) -> Text { text }
workflow Pair() -> [Number] {
  first = signal("number") as Number
  second = (signal("number") as Number) after first
  [first, second]
}
"""


def run_brokers(factory, version, count):
    brokers = Brokers(factory.mktemp(f"kafka{version}"), f"{os.environ['KAFKA_JARS']}/{version}", count)
    try:
        brokers.start(*range(count))
        yield brokers
    finally:
        for number in list(brokers.processes):
            brokers.stop(number, kill=True)


@pytest.fixture(scope="session")
def kafka4(tmp_path_factory):
    yield from run_brokers(tmp_path_factory, 4, 3)


@pytest.fixture(scope="session")
def kafka3(tmp_path_factory):
    yield from run_brokers(tmp_path_factory, 3, 1)


class Bridge:
    """`node` answers the test's queries."""

    def __init__(self, kafka, root):
        self.kafka, self.root, self.prefix, self.nodes = kafka, root, f"t{uuid.uuid4().hex[:8]}", []
        self.command = self.topic("Command")
        (root / "secret").touch(0o600)
        (root / "secret").write_text(os.urandom(24).hex())

    def topic(self, name):
        return f"{self.prefix}.{name}"

    def create_topics(self, partitions=1, config=None, without=()):
        for name in [each for each in TOPICS if each not in without]:
            self.kafka.create(self.topic(name), partitions, config)

    def start_node(self, name="a", *options):
        self.nodes.append(Node(self.root, name, *options))
        return self.nodes[-1]

    def prepare(self, node=None):
        self.node = node or self.start_node()
        self.node.await_ready()
        (self.root / "test.flow").write_text(FLOW)
        self.ctl("process", "register", str(self.root / "test.flow"))
        self.ctl("setting", "set", "problem_after", "1s")
        return self

    def ctl(self, *arguments, node=None):
        done = (node or self.node).ctl(*arguments)
        assert done.returncode == 0, done.stderr
        return done.stdout + done.stderr

    def load(self, *options, node=None, brokers=None):
        return self.ctl(
            "extension", "load", "kafka", f"brokers={brokers or self.kafka.address}", f"prefix={self.prefix}",
            "processes=Double,Length", "takeover_ms=4000", *options, node=node,
        )

    def unload(self):
        self.ctl("extension", "unload", "kafka")

    def start(self, name, count, producer=None, **where):
        starts = [{"start": "Echo", "arguments": {"text": f"{name}-{i}"}} for i in range(count)]
        self.kafka.send(self.command, starts, producer, **where)

    def rows(self, statement):
        return json.loads(self.ctl("sql", statement, "-o", "json"))

    def count(self, where="state = 'completed'"):
        return self.rows(f"SELECT count(*) AS n FROM pi_instance WHERE {where}")[0]["n"]

    def await_count(self, count, seconds=90):
        until(lambda: self.count() >= count, seconds, pause=0.05)
        assert self.count() == count

    def await_commit(self, offset):
        until(lambda: self.kafka.committed(self.topic("bridge"), self.command) == offset, 60)

    def problems(self):
        rows = self.rows("SELECT subject, cause FROM problem WHERE kind = 'extension_failing'")
        return {row["subject"].removeprefix(f"kafka/{self.prefix}."): row["cause"] for row in rows}

    def await_problem(self, subject, text):
        try:
            until(lambda: text in self.problems().get(subject, ""), 90)
        except AssertionError:
            pytest.fail(f"no problem of {subject} has {text!r}: {self.problems()}")

    def await_no_problem(self):
        until(lambda: not self.problems(), 60)

    def await_history(self):
        """Returns the events that a consumer keeps by the guide's rule for duplicates. They must be all there are."""
        expected = [row["seq"] for row in self.rows("SELECT seq FROM pi_event ORDER BY seq")]
        key = f"kafka/{self.prefix}/position"
        position = f"SELECT 1 FROM kv WHERE key = '{key}' AND CAST(value AS INT) >= {expected[-1]}"
        until(lambda: self.rows(position), 120)
        newest, kept = {}, []
        for event in [json.loads(each.value()) for each in self.kafka.read(self.topic("Results"))]:
            if event["seq"] > newest.get(event["instance"], 0):
                newest[event["instance"]] = event["seq"]
                kept.append(event)
        assert sorted(event["seq"] for event in kept) == expected
        return kept


@pytest.fixture(params=["kafka4", "kafka3"])
def kafka(request):
    return request.getfixturevalue(request.param)


@pytest.fixture
def bridge(kafka, tmp_path_factory):
    bridge = Bridge(kafka, tmp_path_factory.mktemp("n"))
    yield bridge
    for node in bridge.nodes:
        stop(node)
