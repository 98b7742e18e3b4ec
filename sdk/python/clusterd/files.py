"""Transfers the content of stored files."""

from __future__ import annotations

import hashlib
from typing import Any, BinaryIO, TypedDict

from .connection import Response
from .errors import Error
from .transport import Node, Pinned, Transport, quote, with_query

FILE_SECONDS = 120.0
CHUNK_BYTES = 1 << 20
PART_BYTES = 8 << 20


class File(TypedDict):
    """A value of the type File."""

    name: str
    size: int
    sha256: str


def store(transport: Transport, source: BinaryIO, name: str) -> File:
    digest = hashlib.sha256()
    while chunk := source.read(CHUNK_BYTES):
        digest.update(chunk)
    size = source.tell()
    whole = {"name": name, "size": size, "sha256": digest.hexdigest()}

    def attempt(node: Node) -> File:
        progress: Any = {}  # All parts must go to one node, so a retry starts again.
        pinned = Pinned(transport, node, needed=size > PART_BYTES)
        while "sha256" not in progress:
            source.seek(progress.get("offset", 0))
            target = with_query("/v1/files", **whole, **progress)
            part = source.read(PART_BYTES)
            if not part and size:
                raise Error(f"{name} was truncated during its upload")
            progress = pinned.post(target, part, FILE_SECONDS)
        return File(name=progress["name"], size=progress["size"], sha256=progress["sha256"])

    return transport.retry(attempt)


def fetch(transport: Transport, file: File, limit: int) -> bytes:
    """Reads a file of at most `limit` bytes into memory."""
    def read(response: Response) -> bytes:
        data = bytearray()
        while chunk := response.read1(CHUNK_BYTES):
            data += chunk
            if len(data) > limit:
                raise Error(f"the file {file['sha256']} has more than {limit} bytes")
        if hashlib.sha256(data).hexdigest() != file["sha256"]:
            raise ConnectionError(f"the download of the file {file['sha256']} is incomplete")
        return bytes(data)

    return bytes(transport.request("GET", f"/v1/files/{quote(file['sha256'])}", read=read))
