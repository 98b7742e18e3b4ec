"""TLS, logins and ACLs, as the guide describes them."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from brokers import PASSWORD
from confluent_kafka.admin import AclBinding

GUIDE = (Path(__file__).parents[2] / "docs/reference/kafka.md").read_text()


def load(bridge, mechanism="PLAIN", password=PASSWORD, **more):
    properties = {
        "security.protocol": "SASL_SSL", "ssl.ca.location": bridge.kafka.certificate, "sasl.mechanism": mechanism,
        "sasl.username": "bridge", "sasl.password": password, **more,
    }
    file = bridge.root / "properties"
    file.write_text("".join(f"{name}={value}\n" for name, value in properties.items()))
    return bridge.load(f"properties={file}", "stall_ms=8000", brokers=bridge.kafka.secure_address)


def allow(bridge, only=lambda name: True):
    """Grants what the guide's table lists."""
    rules = [
        AclBinding(kind, bridge.topic(name), "LITERAL", "User:bridge", "*", operation, "ALLOW")
        for operation, kind, names in re.findall(r"^\| `(Read|Write)` \| (Topic|Group)s? (.*) \|$", GUIDE, re.MULTILINE)
        for name in re.findall(r"`PREFIX\.(\w+)`", names) if only(name)
    ]
    for future in bridge.kafka.admin.create_acls(rules).values():
        future.result()


def assert_all_works(bridge):
    bridge.kafka.send(bridge.command, [b"not JSON", {"start": "Twice", "arguments": {"n": 2}}])
    consumer = bridge.kafka.consumer(bridge.topic("Assignment"))
    assignment = consumer.poll(90).value()
    consumer.close()
    bridge.kafka.send(bridge.topic("SequenceRequest"), [assignment[:-1] + b',"output":4}'])
    bridge.await_count(1)
    bridge.await_commit(2)
    bridge.await_history()
    bridge.await_no_problem()


@pytest.mark.parametrize("missing, subject, cause", [
    ("Command", "Command", "Topic authorization failed"), ("bridge", "Command", "Group authorization failed"),
    ("Results", "Results", "Topic authorization failed"), ("owner", "Command", "Group authorization failed"),
])
def test_each_acl_is_needed_and_no_other(bridge, missing, subject, cause):
    bridge.create_topics()
    allow(bridge, lambda name: name != missing)
    load(bridge.prepare())
    bridge.await_problem(subject, cause)
    allow(bridge)
    assert_all_works(bridge)


@pytest.mark.parametrize("mistake, cause", [
    ({"password": "wrong-password"}, "Invalid username or password"),
    ({"ssl.ca.location": "/etc/ssl/certs"}, "certificate verify failed"),
    ({"ssl.ca.location": "/nonexistent"}, "cannot create a Kafka client"),
])
def test_a_refused_connection_is_a_problem(bridge, mistake, cause):
    bridge.create_topics()
    load(bridge.prepare(), **mistake)
    bridge.await_problem("Command", cause)
    bridge.unload()
    bridge.await_no_problem()


def test_scram_with_the_systems_library(bridge, kafka):
    bridge.create_topics()
    allow(bridge)
    if "SCRAM with Kafka 4 needs" in load(bridge.prepare(), "SCRAM-SHA-512") and kafka.count == 3:
        bridge.await_problem("Command", "SASL authentication error")
    else:
        assert_all_works(bridge)


def test_scram_with_the_library_of_the_guide(bridge, tmp_path, monkeypatch):
    recipe = re.search(r"<!-- recipe: library -->\s+```sh\n(.*?)```", GUIDE, re.DOTALL)[1]
    path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
    subprocess.run(["sh", "-ec", recipe.replace("/opt", str(tmp_path))], env={**os.environ, "PATH": path}, check=True)
    monkeypatch.setenv("LD_LIBRARY_PATH", re.search(r"LD_LIBRARY_PATH=/opt([\w/-]+)", GUIDE).expand(rf"{tmp_path}\1"))
    bridge.create_topics()
    allow(bridge)
    assert load(bridge.prepare(), "SCRAM-SHA-512") == ""
    assert_all_works(bridge)
