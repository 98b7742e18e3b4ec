"""Runs the workflow of words.flow the given number of times, and prints each result."""

import sys
from pathlib import Path

import clusterd

client = clusterd.Client()
client.register(Path(__file__).with_name("words.flow").read_text())
for count in range(int(sys.argv[1]) if len(sys.argv) > 1 else 1):
    print(client.run("TotalWords", {"texts": ["one two three", "word " * count]}), flush=True)
