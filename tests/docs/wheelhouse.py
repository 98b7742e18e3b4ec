"""Packs the SDK and the tests' humanize as wheels, so that a page can run pip without an index.

Usage: wheelhouse.py DIRECTORY
"""

import sys
import zipfile
from pathlib import Path

import humanize

PACKAGES = {
    "clusterd": Path(__file__).resolve().parents[2] / "sdk/python/clusterd",
    "humanize": Path(humanize.__file__).parent,
}

directory = Path(sys.argv[1])
directory.mkdir()
for name, package in PACKAGES.items():
    with zipfile.ZipFile(directory / f"{name}-1.0-py3-none-any.whl", "w") as wheel:
        for file in package.rglob("*.py"):
            wheel.write(file, file.relative_to(package.parent))
        wheel.writestr(f"{name}-1.0.dist-info/METADATA", f"Metadata-Version: 2.1\nName: {name}\nVersion: 1.0\n")
        wheel.writestr(f"{name}-1.0.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        wheel.writestr(f"{name}-1.0.dist-info/RECORD", "")
