"""Runs the same action in several languages at once, and collects what each program prints."""

import json
import os
import subprocess
import sys
import threading
from pathlib import Path

from support import SLOWNESS, until

PYTHON = [sys.executable, str(Path(__file__).with_name("program.py"))]
SDKS = {"python": PYTHON, "asyncio": [*PYTHON, "async"], "typescript": ["node", "program.js"]}


class Program(subprocess.Popen):
    def __init__(self, command, environment):
        command, environment = list(map(str, command)), {**os.environ, **environment}
        super().__init__(command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.lines = []
        self.reader = threading.Thread(target=lambda: [self.lines.append(line) for line in self.stdout], daemon=True)
        self.reader.start()

    def __exit__(self, *_):
        self.kill()
        self.finish()
        print(self.args, "".join(self.lines)[-1000:])  # pytest shows it after a failure.

    def finish(self):
        self.wait(60 * SLOWNESS)
        self.reader.join()

    def says(self, *texts):
        until(lambda: any(text in line for line in self.lines for text in texts))

    def token(self):
        return int(until(lambda: self.lines)[0].split()[1])

    def values(self, at_least=1):
        until(lambda: len(self.lines) >= at_least)
        return [json.loads(line) for line in list(self.lines)]
