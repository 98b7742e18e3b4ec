"""The release of a lease during an outage waits for the lease's expiry at most, whatever `retry_for` is."""

import threading

import clusterd
from clusterd.testing import Node
from support import until


def test_a_release_gives_up_when_the_lease_expires():
    with Node() as node:
        lease = clusterd.Client(data_dir=node.directory, retry_for=3600).lease(ttl=4)
        lease.acquire()
    release = threading.Thread(target=lease.release, daemon=True)
    release.start()
    until(lambda: not release.is_alive())
