"""Streams of chunks: what a worker writes, and how clients read it, also while nodes and workers are lost."""

import http.client
import json
import subprocess
import threading
import unittest
from typing import Any, Iterator

from harness import CLUSTERCTL, SLOWNESS, Node, leader_of, until
from test_code import CodeTest, Worker, op


def write(worker: Worker, call: Any, offset: int, *values: Any, stream: str = "tokens", **members: Any) -> list[str]:
    """Returns the reasons of the refusals."""
    batch = {"call": call["call"], "offset": offset, "stream": stream, "values": values, **members}
    response = worker.node.ok("POST", "/v1/workers/chunks", {"worker": worker.id, "batches": [batch]}, worker.headers)
    return [refusal["reason"] for refusal in response["refused"]]


def events(connection: http.client.HTTPConnection) -> Iterator[dict[str, str]]:
    """The server-sent events of a response, until the connection ends."""
    try:
        response = connection.getresponse()
        assert response.status == 200, response.read()
        fields: dict[str, str] = {}
        for line in response:
            name, _, value = line.decode().rstrip("\n").partition(": ")
            if name:
                fields[name] = value
            elif fields:
                yield fields
                fields = {}
    finally:
        connection.close()


def values(node: Node, path: str) -> list[Any]:
    return [chunk["value"] for chunk in node.get(f"{path}/streams/tokens/chunks")["items"]]


class OneNode(CodeTest):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.node = cls.start("one")
        cls.node.await_ready()

    def running(self) -> tuple[Worker, str, Any]:
        worker, path = self.begin()
        worker.turn(op("run", 1, "model"))
        return worker, path, worker.next()

    def test_a_reader_gets_chunks_live_and_resumes(self) -> None:
        worker, path, call = self.running()
        reader = events(self.node.send("GET", f"{path}/streams/tokens"))
        for offset, value in enumerate(["Hel", "lo\n\nevent: end\n\n"]):
            self.assertEqual(write(worker, call, offset, value), [])
            event = next(reader)
            expected = {"position": offset + 1, "ref": 1, "attempt": 1, "value": value}
            self.assertEqual((event["id"], json.loads(event["data"])), (str(offset + 1), expected))
        batch = f'{{"call":"{call["call"]}","offset":2,"stream":"tokens","values":[{{\r\n\n"a": 1}}]}}'
        self.node.post("/v1/workers/chunks", f'{{"worker":"{worker.id}","batches":[{batch}]}}')
        self.assertEqual(json.loads(next(reader)["data"])["value"], {"a": 1})
        worker.report(call, output=1)
        worker.turn(op("return"))
        end = {"event": "end", "data": '{"state":"completed"}'}
        self.assertEqual(list(reader), [end])
        resumed = events(self.node.send("GET", f"{path}/streams/tokens?after=0", None, {"Last-Event-ID": "2"}))
        self.assertEqual([event.get("id") for event in resumed], ["3", None])
        self.assertEqual(self.node.request("GET", f"{path}/streams/none").body.count(b"data:"), 1)
        self.assertEqual([(s["name"], s["chunks"]) for s in self.node.get(f"{path}/streams")["items"]], [("tokens", 3)])
        self.node.ok("DELETE", path)
        self.assertEqual(self.node.request("GET", f"{path}/streams/tokens").status, 404)

    def test_a_long_stream_comes_in_pages(self) -> None:
        worker, path, call = self.running()
        written = [f"{n:08}" for n in range(10_000)]
        write(worker, call, 0, *written)
        self.assertTrue(self.node.get(f"{path}/streams/tokens/chunks")["more"])
        self.node.post(f"{path}/terminate")
        read = list(events(self.node.send("GET", f"{path}/streams/tokens")))
        self.assertEqual([json.loads(event["data"])["value"] for event in read[:-1]], written)
        printed = self.node.ctl("workflow", "stream", str(self.instance), "tokens").stdout
        self.assertEqual(printed, "".join(written) + "\n")

    def test_clusterctl_follows(self) -> None:
        worker, path, call = self.running()
        write(worker, call, 0, "one\n")
        command = [CLUSTERCTL, "--data-dir", str(self.node.directory), "workflow", "stream", str(self.instance)]
        with subprocess.Popen([*command, "tokens", "-f"], stdout=subprocess.PIPE, stderr=subprocess.PIPE) as follower:
            try:
                assert follower.stdout is not None
                self.assertEqual(follower.stdout.readline(), b"one\n")
                worker.report(call, error="again")
                write(worker, worker.next(), 0, "tw", "o", {"n": 3})
                self.node.post(f"{path}/terminate")
                output, errors = follower.communicate(timeout=30 * SLOWNESS)
            finally:
                follower.kill()
        self.assertEqual((follower.returncode, output), (0, b'two\n{"n": 3}\n'))
        self.assertEqual(errors, b"clusterctl: attempt 2 of call 1 replaces its earlier chunks\n")
        self.assertEqual(self.node.ctl(*command[3:], "tokens").stdout, 'two\n{"n": 3}\n')
        printed = self.node.ctl(*command[3:], "tokens", "--after", "3", "-o", "json").stdout
        self.assertEqual(json.loads(printed), [{"position": 4, "ref": 1, "attempt": 2, "value": {"n": 3}}])
        self.assertEqual(json.loads(self.node.ctl(*command[3:], "-o", "json").stdout)[0]["chunks"], 4)

    def test_bad_input_is_refused(self) -> None:
        worker, path, call = self.running()
        batch = {"call": call["call"], "offset": 0, "stream": "tokens", "values": ["x"]}
        for batches, status in (
            ([{**batch, "values": "x"}], 400),
            ([{**batch, "seq": 1}], 400),
            ([{**batch, "offset": 2**60}], 400),
            ([batch] * 1001, 413),
            ([{**batch, "values": ["x" * 200_000] * 21}], 413),
        ):
            response = self.node.request("POST", "/v1/workers/chunks", {"worker": worker.id, "batches": batches})
            self.assertEqual(response.status, status, response.body)
        self.assertEqual(write(Worker(self.node, []), call, 0, "of another worker"), ["stale"])
        self.assertEqual(write(worker, call, 0, "x" * 300_000), ["limit"])
        self.assertEqual(values(self.node, path), [])
        self.assertEqual(self.node.request("GET", f"{path}/streams/tokens", None, {"Last-Event-ID": "x"}).status, 400)
        self.assertEqual(self.node.request("GET", f"{path}/streams/{'n' * 129}").status, 400)


class ThreeNodes(CodeTest):
    def test_chunks_survive_the_leader_and_a_worker(self) -> None:
        nodes = self.start_three()
        leader = leader_of(nodes)
        self.node, other = (node for node in nodes if node is not leader)
        self.node.post("/v1/definitions", "workflow Nothing() -> Number { 1 }", "waits for the state machine version")
        first, path = self.begin()
        read: list[Any] = []

        def follow() -> None:
            """Begins on the node that will be killed, and resumes on another."""
            for node in (leader, other):
                last = {"Last-Event-ID": str(len(read))}
                try:
                    for event in events(node.send("GET", f"{path}/streams/tokens", None, last)):
                        read.append(json.loads(event["data"]))
                except (OSError, http.client.HTTPException):
                    pass

        reader = threading.Thread(target=follow, daemon=True)
        reader.start()
        activation = first.next()
        write(first, activation, 0, "begin", seq=1)
        first.answer(activation, op("run", 1, "model", backoff_ms=1))
        lost = first.next()
        write(first, lost, 0, "a", "b")
        until(lambda: len(read) == 3)
        first.leave()
        second = self.worker(self.name)
        call = second.next()
        for offset in range(40):
            if offset == 20:
                leader.kill()
            batch = {"call": call["call"], "offset": offset, "stream": "tokens", "values": [offset]}
            body = {"worker": second.id, "batches": [batch]}
            until(lambda: second.poll() or self.node.request("POST", "/v1/workers/chunks", body).status == 200)
            self.assertEqual(write(second, call, offset, offset), [])
        self.assertEqual(write(first, lost, 2, "late"), ["stale"])
        second.report(call, output="done")
        self.assertEqual(second.turn(op("return")), [(1, "done")])
        reader.join(30 * SLOWNESS)
        self.assertEqual(read.pop(), {"state": "completed"})
        expected = [(0, 1, "begin"), (1, 1, "a"), (1, 1, "b")] + [(1, 2, n) for n in range(40)]
        self.assertEqual([(chunk["ref"], chunk["attempt"], chunk["value"]) for chunk in read], expected)
        self.assertEqual([chunk["position"] for chunk in read], list(range(1, 44)))


if __name__ == "__main__":
    unittest.main()
