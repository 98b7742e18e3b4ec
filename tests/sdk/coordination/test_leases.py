"""The leases of both SDKs record the task that CLUSTERD_ALLOCATION names, and any other value does no harm."""

import json

import pytest
from clusterd.testing import Node
from programs import SDKS, Program
from support import until

pytestmark = pytest.mark.parametrize("language", ["python", "typescript"])


def post(node, path, **body):
    return node.client.transport.request("POST", path, json.dumps(body).encode())


@pytest.fixture(scope="module")
def node():
    with Node() as node:
        post(node, "/v1/jobs", files=[{"path": "once.flow", "text": 'job once { exec = ["sleep", "300"] }'}])
        until(lambda: post(node, "/v1/sql", sql="SELECT 1 FROM allocation WHERE id = 1")["rows"])
        yield node
        post(node, "/v1/jobs/once/stop")
        node.client.transport.request("GET", "/v1/jobs/once?wait=30s", wait=30)


def recorded_task(node, language, value):
    environment = {"CLUSTERD_DATA_DIR": str(node.directory), "CLUSTERD_ALLOCATION": value}
    with Program([*SDKS[language], "lease", "key", 300], environment) as program:
        assert until(lambda: program.lines)[0].startswith("held")
        return post(node, "/v1/sql", sql=f"SELECT allocation FROM lease WHERE id = {program.token()}")["rows"][0][0]


def test_a_lease_records_its_task(node, language):
    assert recorded_task(node, language, "1") == 1


@pytest.mark.parametrize("value", ["web", "0", "1\n", "\N{ARABIC-INDIC DIGIT ONE}", str(2**63)])
def test_a_malformed_variable_is_ignored(node, language, value):
    assert recorded_task(node, language, value) is None
