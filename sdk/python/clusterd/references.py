"""Finds the stored files that an encoded value refers to, since the cluster cannot read it.

A hash that is not that of a stored file is a part of the private value. So the cluster is told only its first digits,
and responds with the files that begin with those.
"""

import re
import warnings
from typing import Collection

from .transport import Transport

ASKED_DIGITS = 3
ASKED_MAX = 256
PREFIX_DIGITS = 32

# The rule of src/records/file_mention.h.
_ESCAPE = re.compile(rb"\\u00([0-7][0-9a-fA-F])|\\[nrt]")
_MENTION = re.compile(rb"""(?i:sha256["'\\:=> \t\r\n]*([0-9a-f]{64}))(?![0-9a-f])""")


def mentioned_hashes(text: bytes) -> set[str]:
    if b"256" not in text and b"\\u003" not in text:
        return set()
    plain = _ESCAPE.sub(lambda escape: bytes([int(escape[1], 16)]) if escape[1] else b" ", text)
    return {each.decode().lower() for each in _MENTION.findall(plain)}


def warn_of_unlisted(why: object) -> None:
    warnings.warn(f"in a large or encrypted value, only File objects keep their files: {why}", RuntimeWarning)


def stored_among(transport: Transport, hashes: Collection[str]) -> list[str]:
    """Returns those of the hashes that belong to stored files, sorted."""
    starts = sorted({each[:ASKED_DIGITS] for each in hashes})
    stored: set[str] = set()
    for at in range(0, len(starts), ASKED_MAX):
        path = "/v1/files?starts=" + ",".join(starts[at:at + ASKED_MAX])
        stored.update(transport.request("GET", path)["prefixes"])
    return sorted(each for each in hashes if each[:PREFIX_DIGITS] in stored)
