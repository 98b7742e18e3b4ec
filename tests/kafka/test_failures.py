"""Brokers and nodes that stop, and the rate beside that of an HTTP worker."""

import contextlib
import json
import threading
import time

import clusterd
import pytest
from brokers import until

WORKFLOWS = 2000


@pytest.fixture
def kafka(kafka4):
    return kafka4


@contextlib.contextmanager
def serving(bridge):
    consumer, producer = bridge.kafka.consumer(bridge.topic("Assignment")), bridge.kafka.producer()
    done = threading.Event()

    def serve():
        while not done.is_set():
            for call in [json.loads(each.value()) for each in consumer.consume(500, 0.01) if not each.error()]:
                result = {"call": call["call"], "output": 2 * call["input"]["n"]}
                producer.produce(bridge.topic("SequenceRequest"), json.dumps(result))
            producer.poll(0)

    thread = threading.Thread(target=serve)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()
        consumer.close()


def starts(numbers):
    return [{"start": "Twice", "arguments": {"n": n}} for n in numbers]


def test_too_few_replicas_are_a_problem(bridge, kafka):
    bridge.create_topics(config={"min.insync.replicas": "3"}, without=["Command"])
    kafka.create(bridge.command)
    bridge.prepare().load()
    kafka.stop(2)
    try:
        bridge.start("a", 5)
        bridge.await_problem("Results", "2 of 3 replicas in sync")
    finally:
        kafka.start(2)
    bridge.await_count(5)
    bridge.await_history()
    bridge.await_no_problem()


def test_each_workflow_runs_once_while_brokers_and_nodes_stop(bridge, kafka):
    bridge.create_topics(partitions=3)
    bridge.prepare()
    joining = "--role", "agent", "--join", bridge.node.line("endpoint")
    agents = {name: bridge.start_node(name, *joining) for name in "bc"}
    for agent in agents.values():
        agent.await_ready()
        bridge.load(node=agent)

    def is_active(name):
        return json.loads(bridge.ctl("stats", "-o", "json", node=agents[name])).get("extension_kafka_active")

    def kill_bridge():
        [name] = until(lambda: [each for each in agents if is_active(each)], 60)
        agents[name].kill()
        agents[name] = bridge.start_node(name, *joining)
        bridge.ctl("status", "--wait", node=agents[name])

    def restart(number, kill):
        kafka.stop(number, kill)
        return lambda: kafka.start(number)

    faults = [kill_bridge, *(lambda n=n: restart(n, kill=False) for n in range(3)), kill_bridge]
    faults += [lambda n=n: restart(n, kill=True) for n in range(3)]
    share, producer = WORKFLOWS // len(faults), kafka.producer()
    with serving(bridge):
        for number, fault in enumerate(faults):
            kafka.send(bridge.command, starts(range(number * share, number * share + share // 2)), producer)
            repair = fault()
            kafka.send(bridge.command, starts(range(number * share + share // 2, (number + 1) * share)), producer)
            if repair:
                repair()
        bridge.await_count(WORKFLOWS, 300)
    results = [int(row["result"]) for row in bridge.rows("SELECT result FROM pi_instance")]
    assert sorted(results) == list(range(0, 2 * WORKFLOWS, 2))
    bridge.await_history()
    assert not kafka.read(bridge.topic("DeadLetter"))
    assert not [node for node in bridge.nodes if "created again" in node.log.read_text()]
    bridge.await_no_problem()


def test_the_rate_beside_an_http_worker(bridge, kafka):
    def rate(start, total):
        began = time.monotonic()
        start()
        bridge.await_count(total)
        return WORKFLOWS / (time.monotonic() - began)

    bridge.create_topics(partitions=3)
    bridge.prepare().load()
    producer = kafka.producer()
    with serving(bridge):
        kafka.send(bridge.command, starts([0]), producer)
        bridge.await_count(1)
        through_kafka = rate(lambda: kafka.send(bridge.command, starts(range(WORKFLOWS)), producer), 1 + WORKFLOWS)
    bridge.unload()
    client = clusterd.Client(data_dir=bridge.node.directory)
    worker = clusterd.Worker(client)
    worker.process("Double")(lambda n: 2 * n)
    thread = threading.Thread(target=worker.run)
    thread.start()
    try:
        client.run("Twice", {"n": 0})
        over_http = rate(lambda: client.start_many("Twice", [{"n": n} for n in range(WORKFLOWS)]), 2 + 2 * WORKFLOWS)
    finally:
        worker.stop()
        thread.join()
    print(f"\n{WORKFLOWS} workflows: {through_kafka:.0f} a second through Kafka, {over_http:.0f} with an HTTP worker")
