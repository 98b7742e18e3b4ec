"""Transfers the content of stored files."""

import hashlib
import os
import re
import stat
import uuid
from pathlib import Path
from typing import Any, BinaryIO, TypedDict

from .connection import Response
from .errors import Error
from .transport import Node, Pinned, Transport, quote, with_query

FILE_SECONDS = 120.0
CHUNK_BYTES = 1 << 20
PART_BYTES = 8 << 20
USUAL_MODE = 0o644


class _Content(TypedDict):
    name: str
    size: int
    sha256: str


class File(_Content, total=False):
    """A value of the type File. `mode` has its permissions in octal, such as "755", and is absent for 644."""

    mode: "str"  # As text, it becomes a reference that names this module, by which `is_file_mode` knows it.


def is_file_mode(kind: Any, field: str) -> bool:
    """Whether this is the field `mode` of File or a subclass. Signatures omit it, to stay as they were without it."""
    return field == "mode" and getattr(kind, "__annotations__", {}).get(field) == File.__annotations__[field]


def _normal_mode(mode: int) -> int:
    """As in the cluster, the owner can always read and write, and nobody else can write."""
    return mode & 0o555 | 0o600


def upload(transport: Transport, path: Path, name: str, keep_mode: bool) -> File:
    with open(path, "rb") as source:
        file, status = store(transport, source, name), os.fstat(source.fileno())
    if keep_mode and stat.S_ISREG(status.st_mode) and _normal_mode(status.st_mode) != USUAL_MODE:
        file["mode"] = f"{_normal_mode(status.st_mode):o}"
    return file


def download(transport: Transport, file: File, path: Path, keep_mode: bool) -> Path:
    octal = re.fullmatch("[0-7]{3}", str(file.get("mode")))
    mode = (_normal_mode(int(octal[0], 8)) if octal else 0o666) | (0 if keep_mode else 0o666)
    partial = path.with_name(f".{uuid.uuid4().hex}.partial")
    with open(partial, "xb", opener=lambda name, flags: os.open(name, flags, mode)) as target:

        def attempt(node: Node) -> None:
            digest = hashlib.sha256()
            target.seek(0)
            target.truncate()
            with transport.open(node, "GET", f"/v1/files/{quote(file['sha256'])}") as response:
                while chunk := response.read1(CHUNK_BYTES):
                    digest.update(chunk)
                    try:
                        target.write(chunk)
                        target.flush()
                    except OSError as error:  # Another node would not help.
                        raise Error(f"cannot write {path}: {error.strerror}") from error
            if digest.hexdigest() != file["sha256"]:
                raise ConnectionError(f"the download of {file['name']} is incomplete")

        try:
            transport.retry(attempt)
            return partial.replace(path)
        finally:
            partial.unlink(missing_ok=True)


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
