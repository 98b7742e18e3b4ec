"""The scenarios of every SDK for requests, streams, links, labels and middleware. It runs like test_scenarios.py."""

import concurrent.futures
import json
import time

import clusterd
import pytest
from scenario_support import result_of
from support import SLOWNESS, until

pytest_plugins = ["scenario_cluster"]

WORDS = [
    ["first", 1, 0, 1], ["try 2", 3, 1, 2], ["a", 4, 2, 1], ["b\n\ndata: é", 5, 2, 1],
    [{"last": True}, 6, 0, 1],
]
ANSWERS = [1, ["refused", {"left": 0}], ["ended", None]]
EXPIRED = ["cancelled", "deadline exceeded"]
PROGRAMS = {
    "Requests": [
        [1, 1], True, ["sold out", {"left": 0}, "NoReply"], [["refused", True], ["ended", True]], ["tea", "jam"], 1,
    ],
    "Streams": [WORDS, [5, 6]],
    "Links": [[42, "completed"], 401, "ping"],
    "Many": [{"printers/*": 3}, {}, True, True, True, True, [True, True], True],
    "Schedules": [["Leap.schedule", "leap-ann"], "stopped", True],
    "Middleware": [True, [["request", "say"], ["Echo", True], ["think", True]]],
    "ApplicationKit": [
        [1, "refused", "ended"], WORDS, {"stage": "begun"}, ["link"], [*ANSWERS, ["checked", "checked"], 1], EXPIRED,
    ],
}


@pytest.mark.parametrize("name", PROGRAMS)
def test_program(worker, name):
    assert json.loads(worker.run_program(name)) == PROGRAMS[name]


def test_a_function_uses_other_instances(worker):
    instance = worker.client.start("Concierge", {"key": "theirs"})
    assert result_of(worker.client, instance) == [*ANSWERS, ["tea", "jam"], 1]


def test_a_child_has_labels_and_a_deadline(worker):
    instance = worker.client.start("Impatient")
    assert result_of(worker.client, instance) == EXPIRED
    assert [row["parent"] for row in worker.client.instances(labels={"for": "impatient"})] == [instance]


def test_a_cancellation_stops_an_interruptible_run(worker):
    instance = worker.client.start("Generate")
    assert next(worker.client.stream(instance, "words")).value == "began"
    worker.client.cancel(instance)
    assert result_of(worker.client, instance) == "cancelled"
    until(lambda: worker.labels(instance) == ["stopped"])


def test_limited_runs_do_not_overlap(worker):
    for instance in [worker.client.start("Limited") for _ in range(2)]:
        assert result_of(worker.client, instance) is None
    assert worker.labels() == ["began", "ended"] * 6


def test_no_request_or_chunk_is_lost_or_repeated_by_kills(cluster, worker):
    client, rounds, items = worker.client, 6, [f"item-{n}" for n in range(20)]
    start = clusterd.Start("Basket", {"idle_ms": 30})

    def shop():
        for n, item in enumerate(items):
            time.sleep(n % 6 / 100)  # The basket ends before some of them, and just as others arrive.
            yield client.request(clusterd.Key("idle"), "add", item, start=start, timeout=120 * SLOWNESS)

    counting = client.start("Counting", {"rounds": rounds})
    with concurrent.futures.ThreadPoolExecutor() as pool:
        replies, chunks = pool.submit(list, shop()), pool.submit(list, client.stream(counting, "numbers"))
        until(lambda: len(worker.labels(counting)) > 6)
        worker.kill()
        worker.connect(cache=0)
        until(lambda: len(worker.labels(counting)) > 18)
        cluster.start(cluster.kill_leader())
        replies, chunks = replies.result(), chunks.result()

    baskets = [client.wait(row["id"], 60) for row in client.instances(workflow="Basket") if row["id"] > counting][::-1]
    assert [item for each in baskets for item in each] == items
    assert replies == [n + 1 for each in baskets for n in range(len(each))]
    assert [chunk.position for chunk in chunks] == list(range(1, len(chunks) + 1))
    last = {chunk.ref: chunk.attempt for chunk in chunks}
    kept = [chunk.value for chunk in chunks if chunk.attempt == last[chunk.ref]]
    assert kept == [value for number in range(rounds) for value in (number, *range(5))]
