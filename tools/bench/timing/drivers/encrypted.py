"""A worker whose values are encrypted. encrypted.mjs has the same in TypeScript."""

import os
import sys

import clusterd
from clusterd.encryption import Encryption

codec = Encryption(os.environ["BENCH_KEY"])
worker = clusterd.Worker(clusterd.Client(codec=codec))


@worker.task
async def py_encrypted(text: str) -> str:
    return text


if __name__ == "__main__":
    worker.register() if sys.argv[1:] == ["register"] else worker.run()
