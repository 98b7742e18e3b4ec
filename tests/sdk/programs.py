"""Copies the programs of the manual and the examples to a directory, for the type checkers.

    programs.py DIRECTORY

A program of the manual is a block that names a file. Each page gets a directory, since its programs import each other.
mypy checks all directories in one run, so an import of a neighbor gets the name of its package.
"""

import re
import shutil
import sys
from pathlib import Path

ROOT = Path(__file__).parents[2]
# The guide to testing imports the programs of the guide to functions.
SHARED_DIRECTORIES = {"docs_guides_testing": "docs_guides_code"}


def copy_programs(target):
    for page in [ROOT / "README.md", *ROOT.glob("sdk/*/README.md"), *ROOT.glob("docs/**/*.md")]:
        for name, text in re.findall(r"^```\w+ file=(\S+\.(?:py|ts|mjs))\n(.*?)^```", page.read_text(), re.M | re.S):
            directory = "_".join(page.relative_to(ROOT).with_suffix("").parts).replace("-", "_")
            path = target / SHARED_DIRECTORIES.get(directory, directory) / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
    shutil.copytree(ROOT / "examples", target / "examples")
    for path in target.rglob("*.py"):
        package = ".".join(path.parent.relative_to(target).parts)
        neighbors = "|".join(each.stem for each in path.parent.glob("*.py"))
        path.write_text(re.sub(rf"(?m)^from ({neighbors}) import", rf"from {package}.\1 import", path.read_text()))


if __name__ == "__main__":
    copy_programs(Path(sys.argv[1]))
