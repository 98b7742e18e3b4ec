"""Apache Kafka on loopback. The plain listener may do everything; the secure one has TLS, logins and ACLs."""

import functools
import json
import logging
import socket
import subprocess
import uuid

import harness
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

PASSWORD = "right-password"
until = functools.partial(harness.until, pause=0.25)  # Most conditions start a program or a client.


def free_ports(count):
    sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    ports = [each.getsockname()[1] for each in sockets]
    for each in sockets:
        each.close()
    return ports


class Brokers:
    def __init__(self, directory, jars, count, host="127.0.0.1"):
        self.directory, self.count, self.processes = directory, count, {}
        self.java = ["java", "-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{jars}/*"]
        self.certificate, key = directory / "certificate.pem", directory / "key.pem"
        subprocess.run([
            "openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=broker", "-addext",
            "subjectAltName=IP:127.0.0.1,DNS:localhost", "-keyout", key, "-out", self.certificate,
        ], check=True, capture_output=True)
        key.write_text(key.read_text() + self.certificate.read_text())
        ports = free_ports(3 * count)
        plain, secure, controllers = ([f"{host}:{port}" for port in ports[i::3]] for i in range(3))
        self.address, self.secure_address = ",".join(plain), ",".join(secure)
        scram = "org.apache.kafka.common.security.scram.ScramLoginModule required;"
        passwords = f'org.apache.kafka.common.security.plain.PlainLoginModule required user_bridge="{PASSWORD}";'
        for number in range(count):
            settings = {
                "node.id": number, "process.roles": "broker,controller", "log.dirs": directory / f"data{number}",
                "controller.quorum.voters": ",".join(f"{i}@{each}" for i, each in enumerate(controllers)),
                "listeners": f"OPEN://{plain[number]},LOCKED://{secure[number]},QUORUM://{controllers[number]}",
                "listener.security.protocol.map": "OPEN:PLAINTEXT,LOCKED:SASL_SSL,QUORUM:PLAINTEXT",
                "controller.listener.names": "QUORUM", "inter.broker.listener.name": "OPEN",
                "ssl.keystore.type": "PEM", "ssl.keystore.location": key,
                "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512",
                "listener.name.locked.scram-sha-512.sasl.jaas.config": scram,
                "listener.name.locked.plain.sasl.jaas.config": passwords,
                "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                "super.users": "User:ANONYMOUS", "group.initial.rebalance.delay.ms": 0,
                "auto.create.topics.enable": str(count == 1).lower(), "num.partitions": 4,
                "default.replication.factor": count, "min.insync.replicas": min(count, 2),
                "offsets.topic.num.partitions": 3, "offsets.topic.replication.factor": count,
                "transaction.state.log.num.partitions": 1, "transaction.state.log.replication.factor": count,
                "transaction.state.log.min.isr": 1, "broker.session.timeout.ms": 6000,
            }
            file = directory / f"{number}.properties"
            file.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
            subprocess.run([
                *self.java, "kafka.tools.StorageTool", "format", "--cluster-id", "dGVzdHMtb2YtYS1icmlkZw", "--config",
                file, "--add-scram", f"SCRAM-SHA-512=[name=bridge,password={PASSWORD}]",
            ], check=True, capture_output=True)
        self.options = {"bootstrap.servers": self.address, "logger": logging.getLogger("kafka")}
        self.admin = AdminClient(self.options)

    def start(self, *numbers):
        for number in numbers:
            with open(self.directory / f"{number}.log", "a") as log:
                command = [*self.java, "kafka.Kafka", self.directory / f"{number}.properties"]
                self.processes[number] = subprocess.Popen(command, stdout=log, stderr=log)
        until(self.is_whole, 180)

    def is_whole(self):
        try:
            metadata = self.admin.list_topics(timeout=5)
        except KafkaException:
            return False
        partitions = [each for topic in metadata.topics.values() for each in topic.partitions.values()]
        return len(metadata.brokers) == self.count and all(len(each.isrs) == self.count for each in partitions)

    def stop(self, number, kill=False):
        process = self.processes.pop(number)
        process.kill() if kill else process.terminate()
        process.wait()

    def create(self, topic, partitions=1, config=None):
        def attempt():  # A deletion takes a moment.
            error = self.admin.create_topics([NewTopic(topic, partitions, config=config or {})])[topic].exception()
            assert error is None or error.args[0].code() == KafkaError.TOPIC_ALREADY_EXISTS, error
            return error is None

        until(attempt)
        until(lambda: topic in self.admin.list_topics(timeout=20).topics)

    def delete(self, topic):
        self.admin.delete_topics([topic])[topic].result()

    def producer(self, **options):
        return Producer({**self.options, "enable.idempotence": True, "batch.size": 16384, **options})

    def send(self, topic, messages, producer=None, **where):
        producer, errors = self.producer() if producer is None else producer, []
        for message in messages:
            value = message if isinstance(message, bytes) else json.dumps(message)
            producer.produce(topic, value, on_delivery=lambda error, _: errors.append(error), **where)
        assert producer.flush(90) == 0 and not any(errors), [each for each in errors if each][:1]

    def consumer(self, topic, **options):
        consumer = Consumer({
            **self.options, "group.id": str(uuid.uuid4()), "enable.auto.commit": False, "fetch.wait.max.ms": 20,
            **options,
        })
        partitions = until(lambda: consumer.list_topics(topic, 30).topics[topic].partitions)
        consumer.assign([TopicPartition(topic, each, OFFSET_BEGINNING) for each in partitions])
        return consumer

    def read(self, topic):
        consumer, messages = self.consumer(topic, **{"enable.partition.eof": True}), []
        unfinished = {each.partition for each in consumer.assignment()}
        while unfinished:
            message = consumer.poll(60)
            assert message is not None, f"cannot read {topic}"
            if not message.error():
                messages.append(message)
            elif message.error().code() == KafkaError._PARTITION_EOF:
                unfinished.discard(message.partition())
        consumer.close()
        return messages

    def committed(self, group, topic):
        consumer = Consumer({**self.options, "group.id": group})
        [found] = consumer.committed([TopicPartition(topic, 0)], 30)
        consumer.close()
        return found.offset
