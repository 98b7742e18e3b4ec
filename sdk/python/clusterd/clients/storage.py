"""The client's methods for files, SQL, keys and locks."""

import functools
import re
from pathlib import Path
from typing import Any, Iterator, NamedTuple

from .. import directories, files
from ..connection import Response
from ..directories import Directory
from ..errors import APIError, Error, is_absent
from ..files import File
from ..json_text import encode
from ..lock import Lock
from ..transport import quote, with_query
from ..watches import value_of
from .base import Base, StrPath


class Entry(NamedTuple):
    """A key of the key-value store."""

    key: str
    value: bytes
    version: int


def _precondition(version: int | None) -> dict[str, str]:
    if version is None:
        return {}
    return {"If-Match": f'"{version}"'} if version else {"If-None-Match": "*"}


def _read_entry(key: str, response: Response) -> Entry | None:
    """Returns None unless the headers give the version, and prove that the body is the whole value."""
    value, version = response.read(), re.fullmatch(r'(?:W/)?"([0-9]+)"', response.getheader("ETag"))
    is_whole = response.getheader("Content-Length") == str(len(value))
    if version and is_whole and response.getheader("Content-Type") == "application/octet-stream":
        return Entry(key, value, int(version[1]))
    return None


def _listed_entry(item: dict[str, Any]) -> Entry:
    return Entry(item["key"], value_of(item), item["version"])


class Storage(Base):
    # Files

    def upload(self, path: StrPath, name: str | None = None, *, keep_mode: bool = False) -> File:
        """Stores a local file in the cluster.

        Args:
            path: The local file.
            name: Its name in the cluster. Default: the last part of `path`.
            keep_mode: Records its permissions in the value. A function that a worker before release 0.9 has declared
                may refuse such a value.

        Returns:
            Its File value. Use it in a workflow within ten minutes.

        Raises:
            OSError: The file cannot be opened.
        """
        return files.upload(self.transport, Path(path), name or Path(path).name, keep_mode)

    def download(self, file: File, path: StrPath, *, keep_mode: bool = False) -> Path:
        """Saves the content of a File value.

        Args:
            file: The value.
            path: The local file, which appears only when its checksum has been verified.
            keep_mode: Also withholds the permissions that the value's mode lacks. The permission to execute is always
                kept, and the umask always applies.

        Returns:
            `path`.

        Raises:
            OSError: The file cannot be created.
            Error: It cannot be written.
        """
        return files.download(self.transport, file, Path(path), keep_mode)

    def upload_directory(self, path: StrPath, name: str | None = None) -> Directory:
        """Stores all files of a local directory in the cluster, with their modes. It follows symbolic links.

        Args:
            path: The local directory.
            name: Its name in the cluster. Default: the last part of `path`.

        Returns:
            Its Directory value. Use it in a workflow within ten minutes.

        Raises:
            OSError: An entry cannot be read.
            NonRetryableError: It has more than 5,000 entries, a path of more than 700 bytes, or a special file.
        """
        name = directories.check_name(name) if name else directories.name_of(Path(path))
        return directories.upload(self.transport, Path(path), name)

    def download_directory(self, directory: Directory, path: StrPath) -> Path:
        """Saves the content of a Directory value, with the modes of its files.

        Args:
            directory: The value.
            path: The local directory, which is created if necessary. Files with the same paths are replaced, and other
                files remain.

        Returns:
            `path`.

        Raises:
            OSError: An entry cannot be created.
            NonRetryableError: A path in the value leads out of `path`, or through a symbolic link.
        """
        return directories.download(self.transport, directory, Path(path))

    # SQL

    def sql(self, query: str, *parameters: str | float | bool) -> list[dict[str, Any]]:
        """Runs a read-only query on the catalog.

        Args:
            query: One SQLite statement.
            parameters: The values of ?1, ?2 and so on. Each keeps its type; a bool is 1 or 0.

        Returns:
            A dictionary for each row.

        Raises:
            Error: There are more rows than one response can hold.
        """
        result = self.transport.request("POST", "/v1/sql", encode({"sql": query, "parameters": parameters}))
        if result["truncated"]:
            raise Error(f"the result has more than {len(result['rows'])} rows; add a LIMIT or a condition")
        return [dict(zip(result["columns"], row)) for row in result["rows"]]

    # Keys and locks

    def get(self, key: str) -> Entry | None:
        """Returns a key with its value and version, or None if it does not exist."""
        try:
            read = functools.partial(_read_entry, key)
            entry: Entry | None = self.transport.request("GET", f"/v1/kv/{quote(key)}", read=read)
        except APIError as error:
            if is_absent(error):
                return None
            raise
        if entry is None:  # A proxy has changed the response. A list needs no headers, and shows if it is cut short.
            first = self._pages("/v1/kv", 1, prefix=key)
            return next((_listed_entry(item) for item in first if item["key"] == key), None)
        return entry

    def put(self, key: str, value: bytes | str, *, if_version: int | None = None, lease: int | None = None) -> int:
        """Sets a key.

        Args:
            value: Text is stored as UTF-8.
            if_version: The version that the key must have. 0: it must not exist.
            lease: The id of a lease, at whose end the key is deleted.

        Returns:
            The new version.

        Raises:
            APIError: With the code "precondition_failed", the key has another version than `if_version`.
        """
        body = value.encode() if isinstance(value, str) else value
        path = with_query(f"/v1/kv/{quote(key)}", lease=lease)
        return int(self.transport.write("PUT", path, body, _precondition(if_version))["version"])

    def delete(self, key: str, *, if_version: int | None = None) -> None:
        """Deletes a key. `if_version` is as for `put`."""
        self.transport.write("DELETE", f"/v1/kv/{quote(key)}", None, _precondition(if_version))

    def entries(self, prefix: str = "") -> Iterator[Entry]:
        """Yields the keys that start with `prefix`, in order."""
        for item in self._pages("/v1/kv", prefix=prefix):
            yield _listed_entry(item)

    def lock(self, name: str, *, ttl: float = 10.0, timeout: float | None = None) -> Lock:
        """Returns a cluster-wide lock for use in a `with` or `async with` statement.

        Args:
            name: The name of the lock.
            ttl: The seconds after which a holder that cannot be reached loses it.
            timeout: The seconds after which acquiring it raises TimeoutError. Default: no limit.
        """
        return Lock(self.transport, name, ttl, timeout)
