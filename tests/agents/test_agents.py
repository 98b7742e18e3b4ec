"""Both adapters against a mock model and a real node. run.sh provides the frameworks."""

import contextlib
import os
import subprocess
import sys
import time
from pathlib import Path

import clusterd
import pytest
from clusterd.testing import Node
from mock_model import MockModel

HERE = Path(__file__).parent
PYTHON = [sys.executable, str(HERE / "worker.py")]
WORKERS = {
    "openai-responses": (PYTHON, "responses"), "openai-chat": (PYTHON, "chat"), "vercel": (["node", "worker.mjs"], ""),
}


def until(condition):
    deadline = time.monotonic() + 180 * int(os.environ.get("CLUSTERD_TEST_SLOWNESS") or 1)
    while not (value := condition()):
        assert time.monotonic() < deadline
        time.sleep(0.02)
    return value


class Setup:
    def __init__(self, name, node, model):
        self.name, self.client, self.model, self.directory, self.worker = name, node.client, model, node.directory, None
        self.is_released = False

    def kill(self):
        if self.worker:
            if self.name == "vercel":
                self.worker.kill()
            self.worker.communicate()

    def replace_worker(self, is_released=False):
        """With `is_released`, the new worker has the SDK of release 0.5."""
        was_released, self.is_released = self.is_released, is_released
        if self.worker and self.name != "vercel" and was_released == is_released:
            self.worker.stdin.write(b"\n")
            self.worker.stdin.flush()
            self.worker.stdout.readline()
            return
        self.kill()
        command, route = WORKERS[self.name]
        variables = {"CLUSTERD_DATA_DIR": str(self.directory), "MODEL_URL": self.model.url, "MODEL_ROUTE": route}
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("CLUSTERD_")}
        directory = os.environ["RELEASED_SDK"] if is_released else None
        if is_released:
            variables["PYTHONPATH"] = f"{directory}/sdk/python"
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        self.worker = subprocess.Popen(command, cwd=directory, env={**inherited, **variables}, **pipes)

    def log(self, instance):
        return "".join(each["text"] for each in self.client.logs(instance))

    def run(self, workflow, script, **more):
        return self.client.run(workflow, {"script": script, **more}, timeout=180)

    def start(self, script, **more):
        return self.client.start("Assist", {"script": script, **more})

    def approval(self, instance):
        return until(lambda: self.client.published(instance).get("approval"))

    def text(self, instance, **options):
        return "".join(chunk.value for chunk in self.client.stream(instance, "tokens", **options))

    def steps(self, instance):
        calls = [each for each in self.client.calls(instance) if each["kind"] == "run"]
        return [(each["process"], each["state"]) for each in calls if not each["process"].startswith("clusterd:")]


@pytest.fixture(scope="module", params=WORKERS)
def started(request):
    with Node() as node, MockModel() as model:
        setup = Setup(request.param, node, model)
        try:
            setup.replace_worker()
            until(lambda: node.client.sql("SELECT 1 FROM process WHERE name = 'Assist'"))
            yield setup
        finally:
            setup.kill()
            model.shutdown()


@pytest.fixture
def setup(started):
    started.model.reset()
    return started


def test_a_kill_at_every_step_repeats_only_that_step(setup):
    labels = ["model 0", "search", "model 1", "weather", "model 2", "pay", "model 3"]
    setup.model.holds = set(labels)
    instance = setup.start("search;weather;pay")
    for label in labels:
        if label == "pay":
            approval = setup.approval(instance)
            setup.replace_worker()
            assert (approval["tool"], setup.model.calls["pay"]) == ("pay", 0)
            setup.client.signal(instance, "approve", True, key=approval["id"])
        until(lambda: label in setup.model.held)
        if label == "model 0":  # A token is readable while the model is still at work.
            assert next(setup.client.stream(instance, "tokens")).value == "Turn 0"
        setup.replace_worker()
    assert setup.client.wait(instance, 180) == {"text": "All is done.", "tokens": 60}
    assert setup.model.calls == dict.fromkeys(labels, 2)  # The call that was killed, and the one that finished.
    assert setup.model.results == ["search worked", "weather worked", "pay worked"]
    assert setup.text(instance) == "Turn 0. Turn 1. Turn 2. All is done."
    assert setup.text(instance, successful=True) == "Turn 0. Turn 1. Turn 2. All is done."


def test_a_kill_spares_the_parallel_tool_that_has_finished(setup):
    setup.model.holds = {"weather"}
    instance = setup.start("weather,search,picture", stream=None)
    until(lambda: setup.model.held and {("search", "done"), ("picture", "done")} <= set(setup.steps(instance)))
    setup.replace_worker()
    assert setup.client.wait(instance, 180) == {"text": "All is done.", "tokens": 30}
    assert setup.model.calls == {"model 0": 1, "search": 1, "weather": 2, "model 1": 1}
    assert "a cat" in str(setup.model.results[2]) and "drawing" not in str(setup.model.results)


@pytest.mark.parametrize("way", ["setting", "function", "tool"])
def test_a_declined_tool_does_not_run_and_only_a_boolean_decides(setup, way):
    instance = setup.start("pay,search", **({"approval": way} if setup.name == "vercel" else {}))
    approval = setup.approval(instance)
    is_declared = setup.name != "vercel"  # The cluster knows the type of a Python wait.
    with pytest.raises(clusterd.APIError, match="expected Bool") if is_declared else contextlib.nullcontext():
        setup.client.signal(instance, "approve", "yes", key=approval["id"])
    setup.client.signal(instance, "approve", False, key=approval["id"])
    assert setup.client.wait(instance, 180)["text"] == "All is done."
    assert setup.model.calls == {"model 0": 1, "search": 1, "model 1": 1}
    assert setup.client.published(instance) == {"approval": None}


def test_an_approval_counts_for_one_call_even_if_it_is_sent_twice(setup):
    instance = setup.start("pay;pay")
    first = setup.approval(instance)["id"]
    for _ in range(2):
        setup.client.signal(instance, "approve", True, key=first)
    until(lambda: setup.model.calls["model 1"])
    until(lambda: setup.model.calls["model 2"] or setup.client.published(instance)["approval"])
    assert setup.model.calls["model 2"] == 0
    setup.client.signal(instance, "approve", False, key=setup.approval(instance)["id"])
    assert setup.client.wait(instance, 180)["text"] == "All is done."
    assert setup.model.calls["pay"] == 1


@pytest.mark.parametrize("stream", ["tokens", None])
def test_a_split_character_is_joined_and_invalid_ones_are_replaced(setup, stream):
    setup.model.final = ["a\0b", "\ud83d", "\ude00", "\ude00c", "\ud83d"]
    instance = setup.start("search", stream=stream)
    assert setup.client.wait(instance, 180)["text"] == (text := "a\ufffdb\U0001f600\ufffdc\ufffd")
    assert setup.text(instance) == (f"Turn 0. {text}" if stream else "")


@pytest.mark.parametrize("script, label, turns", [
    ("search", "model 0", 10), ("weather", "weather", 10), ("weather", "weather", 1), ("weather,search", "weather", 10),
    ("pay", None, 10),
])
def test_a_cancellation_ends_the_agent_and_runs_the_cleanup(setup, script, label, turns):
    setup.model.holds = {label}
    instance = setup.start(script, turns=turns)
    until(lambda: setup.model.held) if label else setup.approval(instance)
    setup.client.cancel(instance)
    if label == "weather" and setup.name != "vercel":  # The tool blocks a thread, and the cleanup waits for that.
        until(lambda: ("weather", "cancelled") in setup.steps(instance))
        assert ("tidy", "done") not in setup.steps(instance)
        setup.model.release()
    with pytest.raises(clusterd.WorkflowError):
        setup.client.wait(instance, 180)
    assert setup.client.instance(instance)["state"] == "cancelled"
    steps = setup.steps(instance)
    assert (steps[-1], [name for name, _ in steps].count("model")) == (("tidy", "done"), 1)
    assert label is None or (label.split()[0], "cancelled") in steps


def test_the_model_gets_the_error_of_a_tool_and_its_own_fails_the_instance(setup):
    setup.model.failures = {"search": 500, "model 1": 500}
    instance = setup.start("search")
    with pytest.raises(clusterd.WorkflowError, match="out of order"):
        setup.client.wait(instance, 180)
    assert (setup.model.calls["model 0"], setup.model.calls["model 1"]) == (1, 3)
    assert "worked" not in setup.model.results[0]


@pytest.mark.parametrize("started", ["openai-responses"], indirect=True)
def test_the_model_hears_of_a_failure_only_if_the_tool_has_not_succeeded(setup):
    with pytest.raises(clusterd.WorkflowError, match="cannot be sent"):
        setup.run("Awkward", "opaque")
    assert not setup.model.results
    instance = setup.client.start("Awkward", {"script": "slow"})
    setup.client.wait(instance, 180)
    assert "timed out" in setup.model.results[0]
    assert ("slow", "done") in setup.steps(instance)  # The step itself has stopped the tool.


def test_what_cannot_be_replayed_is_refused(setup):
    with pytest.raises(clusterd.WorkflowError, match="cannot be a step|cannot repeat"):
        setup.client.wait(setup.client.start("Unsupported"), 180)
    assert not setup.model.calls


@pytest.mark.parametrize("started", ["openai-responses"], indirect=True)
def test_the_agents_of_handoffs_are_durable_too(setup):
    instance = setup.start("transfer_to_back;refund;transfer_to_front;search")
    approval = setup.approval(instance)
    setup.replace_worker()
    setup.client.signal(instance, "approve", True, key=approval["id"])
    assert setup.client.wait(instance, 180)["text"] == "All is done."
    assert set(setup.model.calls.values()) == {1}
    assert [name for name, _ in setup.steps(instance) if name != "model"] == ["refund", "search", "tidy"]


@pytest.mark.parametrize("script, decision, failures", [
    pytest.param("identify;note,weather;whoami", True, {}, id="context"),
    pytest.param("ask;weather", True, {}, id="nested"),
    pytest.param("identify;pay;whoami", True, {}, id="approved"),
    pytest.param("pay;tip", False, {}, id="declined"),
    pytest.param("search", True, {"search": 500}, id="error"),
])
def test_the_result_and_the_requests_are_those_of_the_plain_framework(setup, script, decision, failures):
    def begin(workflow):
        setup.model.reset()
        setup.model.failures = failures
        return workflow

    expected = setup.run(begin("Plain"), script, decision=decision), setup.model.requests
    # The nested agent is one step, which is killed once, in its tool.
    labels = [label for label in setup.model.calls if label not in failures and not label.startswith("inner")]
    assert (setup.run(begin("Durable"), script, decision=decision), setup.model.requests) == expected
    begin("Durable")
    setup.model.holds = set(labels)
    instance = setup.client.start("Durable", {"script": script, "decision": decision})
    for label in labels:
        until(lambda: label in setup.model.held)
        setup.replace_worker()
    assert (setup.client.wait(instance, 180), setup.model.requests) == expected
    assert "warning" not in setup.log(instance)


def test_a_change_of_the_context_that_cannot_be_recorded_fails_the_instance(setup):
    with pytest.raises(clusterd.WorkflowError, match="the tool transfer changed bank in the agent's context"):
        setup.run("Durable", "transfer")


@pytest.mark.parametrize("started", ["openai-responses"], indirect=True)
def test_parallel_tools_that_change_one_field_fail_the_instance(setup):
    with pytest.raises(clusterd.WorkflowError, match="changed notes in the agent's context, as did a parallel tool"):
        setup.run("Durable", "identify,note")


@pytest.mark.parametrize("headers", [{"Retry-After": "2"}, {"Retry-After-Ms": "2000", "Retry-After": "0"}])
def test_the_model_is_retried_when_it_asks(setup, headers):
    setup.model.limits = {"model 1": headers}
    assert setup.run("Durable", "search")["text"] == "All is done."
    first, second = setup.model.times["model 1"]
    assert second - first >= 1.9


def test_the_last_rate_limit_keeps_its_type_and_the_retries_stay(setup):
    is_vercel = setup.name == "vercel"
    for more, calls in [({}, 3), *([({"maxRetries": 0}, 3), ({"maxRetries": 4}, 5)] if is_vercel else [])]:
        setup.model.reset()
        setup.model.limits, setup.model.failures = {"model 0": {"Retry-After": "0"}}, {"model 0": 429}
        assert setup.run("Durable", "search", **more) == {"error": "AI_APICallError" if is_vercel else "RateLimitError"}
        assert setup.model.calls == {"model 0": calls}


@pytest.mark.parametrize("started", ["openai-responses"], indirect=True)
def test_an_approval_inside_an_agent_that_is_a_tool_is_refused(setup):
    with pytest.raises(clusterd.WorkflowError, match="pay needs an approval"):
        setup.run("Delegating", "search;transfer_to_boss;delegate")
    assert not setup.model.calls


@pytest.mark.parametrize("started", ["vercel"], indirect=True)
def test_version_6_runs_only_without_approvals(setup):
    for way in "setting", "function", "tool":
        with pytest.raises(clusterd.WorkflowError, match="version 7"):
            setup.run("Older", "search,pay", approval=way)
    assert not setup.model.calls
    assert setup.run("Older", "search") == "All is done."


def test_the_journals_of_the_last_release_replay(setup):
    """That release forgot the context and some approvals, and did not refuse the last workflow."""
    is_vercel = setup.name == "vercel"
    cases = [
        ("Durable", {"script": "identify;ask;tip,picture"}, "model 3"),
        ("Assist", {"script": "search,weather;pay"}, "model 2"),
        ("Older", {"script": "search", "approval": "setting"}, "model 1") if is_vercel else
        ("Delegating", {"script": "search"}, "model 1"),
    ]
    for workflow, arguments, last in cases:
        setup.model.reset()
        setup.model.holds = {last}
        setup.replace_worker(is_released=True)
        instance = setup.client.start(workflow, arguments)
        if workflow == "Assist":
            setup.client.signal(instance, "approve", True, key=setup.approval(instance)["id"])
        until(lambda: setup.model.held and setup.steps(instance)[-1:] == [("model", "running")])
        setup.replace_worker()
        assert "All is done." in str(setup.client.wait(instance, 180))
        assert {label: count for label, count in setup.model.calls.items() if count > 1} == {last: 2}
