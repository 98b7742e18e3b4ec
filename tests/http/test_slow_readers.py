"""A client that reads slowly or pauses gets its whole response, unless others need its connection."""

import http.client
import resource
import socket
import time
import unittest

from harness import Node, NodeTest

FILES = 1024
SIZE = 8_000_000
QUERY = {"sql": "WITH c(x) AS (SELECT 1 UNION ALL SELECT x FROM c LIMIT 80) SELECT hex(zeroblob(50000)) FROM c"}


class SlowReaders(NodeTest):
    def ask(self, node: Node) -> http.client.HTTPResponse:
        connection = node.send("POST", "/v1/sql", QUERY)
        self.addCleanup(connection.close)
        return connection.getresponse()

    def test_only_stalled_readers_of_a_crowded_node_are_closed(self) -> None:
        resource.setrlimit(resource.RLIMIT_NOFILE, (FILES, FILES))
        quiet, crowded = self.start("quiet"), self.start("crowded")
        quiet.prefix = crowded.prefix = ""  # Never through nginx, which would be the reader, with buffers of its own.
        quiet.await_ready()
        crowded.await_ready()
        paused, stalled, steady = self.ask(quiet), self.ask(crowded), self.ask(crowded)
        parts = []
        for _ in range(FILES // 8):
            self.addCleanup(socket.create_connection(("127.0.0.1", crowded.port)).close)
        for _ in range(80):
            parts.append(steady.read(8000))
            time.sleep(0.25)
        self.assertGreater(len(b"".join(parts) + steady.read()), SIZE)
        self.assertGreater(len(paused.read()), SIZE)
        self.assertRaises(http.client.IncompleteRead, stalled.read)


if __name__ == "__main__":
    unittest.main()
