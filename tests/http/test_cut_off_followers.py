"""A node that has lost the leader ends its followers, instead of letting them believe that nothing happens."""

import http.client
import unittest

from harness import NodeTest, until


def has_ended(stream: http.client.HTTPResponse) -> bool:
    try:
        return not stream.read1(4096)
    except (http.client.IncompleteRead, ConnectionError):
        return True


class CutOff(NodeTest):
    def test_every_follower_is_told(self) -> None:
        node, *others = self.start_three()
        streams = [node.send("GET", "/v1/events").getresponse() for _ in range(2)]  # They share their reads.
        self.assertEqual([stream.status for stream in streams], [200, 200])
        for other in others:
            other.kill()
        for path in "/v1/member-changes", "/v1/watch?key=a", "/v1/topics/a?wait=1s":
            until(lambda: node.request("GET", path).status == 503, 60)
        for stream in streams:
            until(lambda: has_ended(stream), 90)


if __name__ == "__main__":
    unittest.main()
