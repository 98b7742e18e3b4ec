"""The wrong results that a release has corrected. No other result of an earlier release may change or be refused.

A row must explain no more than its wrong result, so it asks both what the input has and what the new outcome is.
"""

import collections
import json
import re

Difference = collections.namedtuple("Difference", "case route old new")
Correction = collections.namedtuple("Correction", "release subject wrong_result explains")

COLUMNS = "id|owner|secret"


def only_columns_differ(difference, columns):
    """Whether both results are the same without these columns of the case's rows."""
    def rest(text):
        text = re.sub(r"""['"]\$unreadable['"]: (\[|list\()[\w'", ]*[])]""", "", text)
        text = re.sub(rf"""['"]?\b({columns})['"]?(=|: )['"<]?\w+['">]?""", "", text)
        return re.sub("[, ]", "", text)

    return "result" in difference.new and rest(difference.old["result"]) == rest(difference.new["result"])


def is_refused_for(difference, pattern):
    return re.search(pattern, difference.new.get("refused", "")) is not None


def leaks(facts, outcome):
    """Whether it has a column that the query has left out, and that the program has never read."""
    return bool(facts & {"load_only", "defer"}) and "read" not in facts and "hidden" in outcome.get("result", "")


def left_out_column_was_sent(difference):
    facts = difference.case.facts
    if facts & {"commit", "refresh"}:  # The row then forgets a column that the program has read.
        facts = facts - {"read"}
    return leaks(facts, difference.old) and not leaks(facts, difference.new) and (
        only_columns_differ(difference, "secret")
        or is_refused_for(difference, "secret.*(not be read|is missing)|lacks the field secret|has left out: secret")
        or is_refused_for(difference, "^SignalTimeout"))  # A wait takes no signal that lacks a field of its type.


def missing_column_got_a_default(difference):
    """The true values of a row are never None, null or "default"."""
    had_default = re.search(rf"""({COLUMNS})['"]?(=|: )(None|null|['"]default)""", difference.old["result"])
    return "row" in difference.case.facts and had_default and not leaks(difference.case.facts, difference.new) and (
        only_columns_differ(difference, COLUMNS) or is_refused_for(difference, "sender could not read"))


def expired_columns_were_dropped(difference):
    facts = difference.case.facts
    return "commit" in facts and "ann" not in difference.old["result"] and not leaks(facts, difference.new) and (
        only_columns_differ(difference, COLUMNS))


def mode_was_dropped(difference):
    without_mode = difference.new.get("result", "").replace("'mode': '755', ", "")
    return difference.route in ("result", "call") and without_mode == difference.old["result"]


def later_sections_were_records(difference):
    if "several headings" not in difference.case.facts or "result" not in difference.new:
        return False
    old, new = json.loads(difference.old["result"]), json.loads(difference.new["result"])
    return len(old) > len(new) and old[:len(new)] == new and any(
        re.fullmatch(r"\[.+]", str(cell)) for cell in old[len(new)].values())


def bracketed_row_was_guessed(difference):
    return "one heading" in difference.case.facts and is_refused_for(difference, "could be a record or the heading")


def pattern_matched_bytes(difference):
    """Whether the pattern has `?` or a bracket, and only names in paths that are not ASCII have come or gone."""
    files = difference.case.files
    if "result" not in difference.new or not re.search(r'output = .*"[^"]*[?[]', files["outputs.flow"]):
        return False
    old, new = (collections.Counter(map(json.loads, re.findall(r'"name":("(?:[^"\\]|\\.)*")', outcome["result"])))
                for outcome in (difference.old, difference.new))
    paths = [entry[1:] for entry in json.loads(files["args.json"])["entries"] if not entry.isascii()]
    return old != new and set((old - new) + (new - old)) <= {name for path in paths for name in path.split("/")}


CORRECTIONS = [
    Correction("0.9", "python", "a column that was not loaded arrived as a default", missing_column_got_a_default),
    Correction("0.9", "python", "the JSON of a committed row lacked its columns", expired_columns_were_dropped),
    Correction("0.9", "python", "the File in a step's result lost its mode", mode_was_dropped),
    Correction("0.9", "sheets", "the sections after the samples were read as records", later_sections_were_records),
    Correction("0.10", "outputs", "`?` and brackets matched one byte of a character", pattern_matched_bytes),
    Correction("0.10", "python", "a column that the query had left out was sent", left_out_column_was_sent),
    Correction("0.10", "sheets", "a row in brackets under a title was taken for a heading or a record without proof",
               bracketed_row_was_guessed),
]
