"""Starts a workflow through Kafka, waits for it, and prints its result. It never connects to a node."""

import argparse
import json
import sys
import time
import uuid
from typing import Any

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

REQUEST_SECONDS = 30
FAILURES = {"failed", "cancelled", "terminated", "no_result", "runaway", "overflow"}


def follow(consumer: Consumer, topics: list[str]) -> None:
    """Reads these topics from their present end. The offsets are fixed now, so that a quick result is not missed."""
    positions = []
    for topic in topics:
        metadata = consumer.list_topics(topic, REQUEST_SECONDS).topics[topic]
        if metadata.error:
            sys.exit(f"cannot read {topic}: {metadata.error.str()}")
        for partition in metadata.partitions:
            _, end = consumer.get_watermark_offsets(TopicPartition(topic, partition), REQUEST_SECONDS)
            positions.append(TopicPartition(topic, partition, end))
    consumer.assign(positions)


def send(brokers: str, topic: str, command: dict[str, Any]) -> None:
    errors = []
    producer = Producer({"bootstrap.servers": brokers, "message.timeout.ms": REQUEST_SECONDS * 1000})
    producer.produce(topic, json.dumps(command), command["id"], on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    if errors[0]:
        raise KafkaException(errors[0])


def await_result(consumer: Consumer, dead_letters: str, key: str, seconds: float) -> Any:
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        message = consumer.poll(1)
        if message is None:
            continue
        if message.error():
            raise KafkaException(message.error())
        if message.topic() == dead_letters:
            if message.key() == key.encode():
                sys.exit(f"the start was refused: {dict(message.headers())['error'].decode()}")
            continue
        event = json.loads(message.value())
        if event["kind"] == "gap":
            print("warning: some events were lost, and the result may be among them", file=sys.stderr)
        elif event["instance_key"] != key:
            continue
        elif event["kind"] in FAILURES:
            sys.exit(f"the workflow has no result: {event['error'] or event['kind']}")
        elif event["kind"] == "result":
            if event.get("truncated"):
                sys.exit(f"the result is too large for Kafka; use `clusterctl workflow wait {key}`")
            return event["result"]
    sys.exit(f"no result within {seconds:g} s; the workflow {key} may still finish")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("brokers", help="HOST:PORT[,HOST:PORT...]")
    parser.add_argument("workflow")
    parser.add_argument("arguments", nargs="?", type=json.loads, default={}, help="a JSON object")
    parser.add_argument("--prefix", default="clusterd", help="of the topics")
    parser.add_argument("--timeout", type=float, default=600, help="in seconds")
    options = parser.parse_args()

    key, dead_letters = f"run-{uuid.uuid4()}", f"{options.prefix}.DeadLetter"
    command = {"start": options.workflow, "arguments": options.arguments, "id": key}
    consumer = Consumer({"bootstrap.servers": options.brokers, "group.id": key, "enable.auto.commit": False})
    try:
        follow(consumer, [f"{options.prefix}.Results", dead_letters])
        send(options.brokers, f"{options.prefix}.Command", command)
        print(f"waiting for {key}", file=sys.stderr)
        print(json.dumps(await_result(consumer, dead_letters, key, options.timeout)))
    except KafkaException as error:
        sys.exit(f"Kafka: {error.args[0].str()}")
    finally:
        consumer.close()


if __name__ == "__main__":
    main()
