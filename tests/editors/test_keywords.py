"""The Vim syntax and the TextMate grammar highlight every word that the parser knows, and no name."""

import json
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
NAMES = "do = limit  finally = job  number = now  if = text\n"
SAMPLE = (ROOT / "tests/editors/words.flow").read_text() + NAMES


def parser_words():
    paths = sorted((ROOT / "src/lang").glob("*.c"))
    source = "".join(path.read_text() for path in paths if path.name != "parse_template.c")  # not for .flow files
    tables = re.findall(r"static const char \*const (?:words|names)\[\] = \{(.*?)\};", source, re.S)
    tables += re.findall(r"\} keywords\[\] = \{(.*?)\n\};", source, re.S)
    return set(re.findall(r'"([a-z]+)"', "".join(tables)) + re.findall(r'parse_is_word\(p, \d, "(\w+)"\)', source))


def textmate_words():
    """Of each line, the words that a rule without nested rules matches."""
    grammar = json.loads((ROOT / "editors/textmate/flow.tmLanguage.json").read_text())
    rules = [re.compile(rule["match"]) for rule in grammar["patterns"] if "match" in rule]
    return [{m[0].lstrip("@") for rule in rules for m in rule.finditer(line)} for line in SAMPLE.splitlines()]


def vim_words():
    """Of each line, the words that Vim gives a syntax group."""
    with tempfile.TemporaryDirectory() as directory:
        sample, groups = Path(directory, "words.flow"), Path(directory, "groups")
        sample.write_text(SAMPLE)
        columns = "join(map(range(1, col([l, '$']) - 1), {_, c -> synID(l, c, 1) != 0}), '')"
        dump = f"call writefile(map(range(1, line('$')), {{_, l -> {columns}}}), '{groups}')"
        setup = f"set runtimepath^={ROOT / 'editors/vim'} | filetype on | syntax on"
        command = ["vim", "-Nu", "NONE", "-i", "NONE", "-nes", "--cmd", setup, sample, "-c", dump, "-c", "qall!"]
        subprocess.run(command, check=True, stdin=subprocess.DEVNULL, timeout=60)
        return [
            {m[0] for m in re.finditer(r"\w+", line) if "0" not in marks[slice(*m.span())]}
            for line, marks in zip(SAMPLE.splitlines(), groups.read_text().splitlines())
        ]


class Keywords(unittest.TestCase):
    def check(self, lines):
        words = parser_words()
        self.assertLessEqual({"case", "workflow", "flatten", "finally"}, words)
        self.assertEqual(words - set().union(*lines[:-1]), set())
        self.assertEqual(words & lines[-1], set())

    def test_textmate(self):
        self.check(textmate_words())

    def test_vim(self):
        self.check(vim_words())


if __name__ == "__main__":
    unittest.main()
