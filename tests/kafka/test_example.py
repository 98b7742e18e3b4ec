"""examples/kafka-client. The test is a shell script, because it needs namespaces."""

import subprocess
import sys
from pathlib import Path


def test_clients_get_their_results_when_the_bridge_loses_power():
    subprocess.run(["bash", Path(__file__).with_name("example.sh"), sys.executable], check=True)
