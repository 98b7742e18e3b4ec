"""The build backend of the repository's root. It is that of setuptools, run in the directory of the Python SDK."""

import os
from pathlib import Path

from setuptools.build_meta import *  # noqa: F401, F403

os.chdir(Path(__file__).resolve().parent.parent / "sdk" / "python")
