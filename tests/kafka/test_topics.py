"""Topics that grow, are replaced, lose messages, have transactions or have small limits."""

import os
import signal
import subprocess
import time
from pathlib import Path

import pytest
from brokers import until
from confluent_kafka import Consumer, TopicPartition
from confluent_kafka.admin import NewPartitions
from harness import CLUSTERCTL, CLUSTERD


def test_an_added_partition_is_read(bridge, kafka):
    bridge.create_topics()
    bridge.prepare().load("stall_ms=8000")
    bridge.start("old", 3)
    bridge.await_count(3)
    kafka.admin.create_partitions([NewPartitions(bridge.command, 3)])[bridge.command].result()
    until(lambda: len(kafka.admin.list_topics(bridge.command).topics[bridge.command].partitions) == 3)
    bridge.start("new", 3, partition=2)
    bridge.await_count(6)


@pytest.mark.parametrize("new", [5, 20, 50])
def test_a_topic_is_created_again_while_the_bridge_is_frozen(bridge, kafka, new):
    bridge.create_topics()
    bridge.prepare().load("takeover_ms=600000", "stall_ms=20000")
    bridge.start("old", 20)
    bridge.await_commit(20)
    bridge.node.process.send_signal(signal.SIGSTOP)
    try:
        kafka.delete(bridge.command)
        kafka.create(bridge.command)
        bridge.start("new", new)
    finally:
        bridge.node.process.send_signal(signal.SIGCONT)
    bridge.await_count(20 + new)
    bridge.await_commit(new)
    assert bridge.count("args LIKE '%new-%'") == new


def test_a_new_topic_repeats_the_timestamps_of_the_old_one(bridge, kafka):
    bridge.create_topics()
    bridge.prepare().load()
    day = int(time.time()) // 86400 * 86400_000
    pair = bridge.ctl("workflow", "start", "Pair").strip()
    for number in 1, 2:
        kafka.send(bridge.command, [{"signal": "number", "instance": int(pair), "value": number}], timestamp=day)
        bridge.start(number, 2 + number, timestamp=day)
        bridge.await_commit(3 + number)
        kafka.delete(bridge.command)
        kafka.create(bridge.command)
    bridge.await_count(8)
    assert bridge.count("result = '[1,2]'") == 1


def test_an_id_with_other_arguments_is_a_dead_letter(bridge, kafka):
    bridge.create_topics()
    bridge.prepare().load()
    kafka.send(bridge.command, [{"start": "Echo", "arguments": {"text": text}, "id": "same"} for text in "aab"])
    bridge.await_commit(3)
    [letter] = kafka.read(bridge.topic("DeadLetter"))
    assert b"other arguments" in dict(letter.headers())["error"] and bridge.count() == 1


def test_an_offset_of_a_deleted_topic_is_committed_late(bridge, kafka):
    bridge.create_topics()
    bridge.prepare().load()
    bridge.start("old", 20)
    bridge.await_commit(20)
    bridge.unload()
    consumer = Consumer({**kafka.options, "group.id": bridge.topic("bridge")})
    stale = consumer.committed([TopicPartition(bridge.command, 0)], 30)
    kafka.delete(bridge.command)
    kafka.create(bridge.command)
    bridge.start("new", 30)
    consumer.commit(offsets=stale, asynchronous=False)
    consumer.close()
    bridge.load()
    bridge.await_count(50)


def test_an_offset_without_metadata_is_kept(bridge, kafka):
    bridge.create_topics()
    bridge.start("a", 10)
    consumer = Consumer({**kafka.options, "group.id": bridge.topic("bridge")})
    consumer.commit(offsets=[TopicPartition(bridge.command, 0, 7)], asynchronous=False)
    consumer.close()
    bridge.prepare().load()
    bridge.await_commit(10)
    assert bridge.count() == 3


def test_a_missing_topic_is_a_problem_until_it_is_back(bridge, kafka):
    if kafka.count == 1:
        pytest.skip("this broker creates topics on demand")
    bridge.create_topics(without=["Command", "DeadLetter"])
    bridge.prepare().load()
    bridge.await_problem("Command", "Unknown topic")
    kafka.create(bridge.command)
    bridge.await_problem("DeadLetter", "cannot look up")  # before anything is written to it
    kafka.send(bridge.command, [b"not JSON"])
    bridge.await_problem("DeadLetter", "cannot write")
    bridge.await_problem("DeadLetter", "Unknown topic")
    kafka.create(bridge.topic("DeadLetter"))
    kafka.delete(bridge.topic("Results"))
    bridge.start("a", 1)
    bridge.await_problem("Results", "Unknown topic")
    kafka.create(bridge.topic("Results"))
    bridge.await_history()
    bridge.await_commit(2)
    bridge.await_no_problem()


def test_only_committed_transactions_take_effect(bridge, kafka):
    bridge.create_topics()
    bridge.prepare().load("stall_ms=4000")
    producer = kafka.producer(**{"transactional.id": bridge.prefix})
    producer.init_transactions(60)
    for name, end in ("aborted", producer.abort_transaction), ("open", producer.commit_transaction):
        producer.begin_transaction()
        bridge.start(name, 5, producer)
        bridge.start(f"behind-{name}", 1)
        assert bridge.count(f"args LIKE '%{name}%'") == 0
        end(60)
    bridge.await_count(7)
    assert bridge.count("args LIKE '%\"aborted%'") == 0
    bridge.await_commit(14)

    bridge.unload()  # Retention then deletes only what was read, including the marker of the last transaction.
    delete_before(kafka, bridge.command, 14)
    bridge.load()
    bridge.start("later", 1)
    bridge.await_commit(15)
    assert "deleted" not in bridge.node.log.read_text() and bridge.count() == 8


def delete_before(kafka, topic, offset):
    [future] = kafka.admin.delete_records([TopicPartition(topic, 0, offset)]).values()
    future.result()


def test_commands_that_were_deleted_unread_are_a_problem(bridge, kafka):
    bridge.create_topics()
    bridge.prepare().load()
    bridge.start("read", 3)
    bridge.await_commit(3)
    bridge.unload()
    bridge.start("unread", 10)
    delete_before(kafka, bridge.command, 10)
    bridge.load()
    bridge.await_count(6)
    bridge.await_problem("Command/lost", "7 messages")
    assert "offsets 3 to 9 of partition 0" in bridge.problems()["Command/lost"]
    bridge.await_commit(13)


def test_a_small_limit_stops_nothing(bridge, kafka):
    bridge.create_topics(config={"max.message.bytes": "65536"}, without=["Command"])
    kafka.create(bridge.command)
    large = os.urandom(100_000).hex()
    starts = [{"start": "Echo", "arguments": {"text": os.urandom(1000).hex()}} for _ in range(300)]
    calls = [{"start": "Measure", "arguments": {"text": os.urandom(1000).hex()}} for _ in range(100)]
    too_large = {"start": "Measure", "arguments": {"text": large}, "id": "large"}
    rubbish = [os.urandom(2000) for _ in range(100)] + [large.encode()]
    kafka.send(bridge.command, [*starts, *calls, too_large, *rubbish])
    bridge.prepare().load()
    bridge.await_commit(502)
    until(lambda: bridge.count("key = 'large' AND error LIKE '%max.message.bytes%'"))
    until(lambda: len({each.key() for each in kafka.read(bridge.topic("Assignment"))}) == 100)
    letters = {dict(each.headers())["offset"]: each for each in kafka.read(bridge.topic("DeadLetter"))}
    assert len(letters) == 101 and ["truncated" in dict(each.headers()) for each in letters.values()].count(True) == 1
    truncated = {event["instance"] for event in bridge.await_history() if event.get("truncated")}
    assert truncated == {bridge.rows("SELECT id FROM pi_instance WHERE key = 'large'")[0]["id"]}
    bridge.await_no_problem()


def test_the_guides_test_of_a_broker(kafka3):
    programs = Path(CLUSTERD).parents[2] / "tests/cluster"
    command = ["bash", Path(__file__).parents[1] / "cluster/workflows/kafka.sh", CLUSTERD, CLUSTERCTL]
    environment = {**os.environ, "CLUSTERD_TEST_KAFKA_BROKERS": kafka3.address}
    subprocess.run([*command, programs / "kafka_mock", programs / "kafka_lag"], env=environment, check=True)
