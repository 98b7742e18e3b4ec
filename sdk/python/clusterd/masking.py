"""Hides the secrets of a worker's job in the logs and errors that the worker sends to the cluster.

The node that starts the task names their variables in CLUSTERD_SECRET_VARIABLES. The rules are those for the task's own
output: a value is also found where it is escaped, and so is each long line of a value with several lines.
"""

import json
import os
from typing import Any, Mapping

REPLACEMENT = "***"
LINE_BYTES_MIN = 8


def forms_of(environment: Mapping[str, str]) -> frozenset[str]:
    """Returns every text to hide."""
    forms = set()
    for name in environment.get("CLUSTERD_SECRET_VARIABLES", "").split(","):
        value = environment.get(name, "")
        lines = [line.strip() for line in value.split("\n")]
        for text in [value, *(line for line in lines if len(os.fsencode(line)) >= LINE_BYTES_MIN)]:
            quoted = [json.dumps(text), json.dumps(text, ensure_ascii=False), repr(text), repr(os.fsencode(text))[1:]]
            forms.update([text, repr(text + '"')[1:-2], *(each[1:-1] for each in quoted)])
    return frozenset(forms - {""})


_forms = forms_of(os.environ)  # The program may remove the variables once it has read them.


def known_forms() -> frozenset[str]:
    return _forms


def add_forms(forms: frozenset[str]) -> None:
    global _forms
    _forms |= forms


def mask(text: str) -> str:
    """Overlapping occurrences become one replacement."""
    spans = []
    for form in _forms:
        start = text.find(form)
        while start >= 0:
            spans.append((start, start + len(form)))
            start = text.find(form, start + 1)
    parts, done = [], 0
    for start, end in sorted(spans):
        if start >= done:
            parts += [text[done:start], REPLACEMENT]
        done = max(done, end)
    return "".join(parts) + text[done:]


def mask_json(data: Any) -> Any:
    if isinstance(data, str):
        return mask(data)
    if isinstance(data, list):
        return [mask_json(item) for item in data]
    return {mask(name): mask_json(item) for name, item in data.items()} if isinstance(data, dict) else data
