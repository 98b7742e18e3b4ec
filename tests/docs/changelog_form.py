#!/usr/bin/env python3
"""Each release in CHANGELOG.md has the same headings, a short list of what is new, and numbered steps."""

import re
import unittest
from pathlib import Path

HEADINGS = ["New", "Before you upgrade", "After", "If you use…"]
NEW_LINES_MAX = 10


def split(text: str, level: int) -> tuple[str, list[tuple[str, str]]]:
    """Returns the text before the first heading of this level, and each such heading with its text."""
    first, *rest = re.split(rf"^#{{{level}}} (.*)\n", text, flags=re.MULTILINE)
    return first.strip(), list(zip(rest[::2], rest[1::2]))


def find_section_fault(heading: str, text: str) -> str | None:
    own, subjects = split(text, 4)
    lines = own.splitlines()
    if heading == "If you use…":
        has_lists = subjects and all(re.search("^- ", body, re.MULTILINE) for _, body in subjects)
        return None if has_lists and not own else "needs subjects, each with a list"
    if not lines:
        return "is empty"
    if heading == "New":
        is_list = not subjects and all(line.startswith("- ") for line in lines)
        return None if is_list and len(lines) <= NEW_LINES_MAX else f"must be a list of at most {NEW_LINES_MAX} lines"
    marks = [line.split(" ")[0] for line in lines if not line.startswith(" ")]
    return None if marks == [f"{number}." for number in range(1, len(marks) + 1)] else "needs steps numbered from 1"


def find_faults(changelog: str) -> list[str]:
    releases = split(changelog, 2)[1]
    faults = [] if releases else ["there is no release"]
    for release, text in releases:
        own, sections = split(text, 3)
        headings = [heading for heading, _ in sections]
        if own or headings[:1] != ["New"] or headings != [heading for heading in HEADINGS if heading in headings]:
            faults.append(f"{release} must begin with New, and have only these headings, in order: {HEADINGS}")
        faults += [f"{release}: {name} {fault}" for name, body in sections if (fault := find_section_fault(name, body))]
    return faults


class Form(unittest.TestCase):
    def test_the_changelog_has_it(self) -> None:
        self.assertEqual(find_faults((Path(__file__).parents[2] / "CHANGELOG.md").read_text()), [])

    def test_other_forms_are_found(self) -> None:
        new = "### New\n- a\n"
        for text in (
            "- a\n" + new,
            "### After\n1. a\n",
            new + "### Fixes\n1. a\n",
            new + "### After\n1. a\n### Before you upgrade\n1. a\n",
            new + "- a\n" * NEW_LINES_MAX,
            new + "### After\n",
            new + "### After\n- a\n",
            new + "### After\n1. a\n3. b\n",
            new + "### If you use…\n- a\n",
            new + "### If you use…\n#### A\n",
        ):
            with self.subTest(text):
                self.assertEqual(len(find_faults("## 0.2\n" + text)), 1)


unittest.main()
