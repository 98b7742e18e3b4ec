"""Packs the SDK, and the tests' msgspec and humanize, as wheels, so that a page can run pip without an index.

Usage: wheelhouse.py DIRECTORY
"""

import sys
import tomllib
import zipfile
from pathlib import Path

import humanize
import msgspec

SDK = Path(__file__).resolve().parents[2] / "sdk/python"
PACKAGES = {"clusterd": SDK / "clusterd", **{each.__name__: Path(*each.__path__) for each in (humanize, msgspec)}}
REQUIRED = tomllib.loads((SDK / "pyproject.toml").read_text())["project"]["dependencies"]

directory = Path(sys.argv[1])
directory.mkdir()
for name, package in PACKAGES.items():
    metadata = f"Metadata-Version: 2.1\nName: {name}\nVersion: 1.0\n"
    metadata += "".join(f"Requires-Dist: {each}\n" for each in REQUIRED if name == "clusterd")
    with zipfile.ZipFile(directory / f"{name}-1.0-py3-none-any.whl", "w") as wheel:
        for file in [*package.rglob("*.py"), *package.rglob("*.so")]:
            wheel.write(file, file.relative_to(package.parent))
        wheel.writestr(f"{name}-1.0.dist-info/METADATA", metadata)
        wheel.writestr(f"{name}-1.0.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        wheel.writestr(f"{name}-1.0.dist-info/RECORD", "")
