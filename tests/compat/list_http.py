"""Reads an OpenAPI document, and prints its routes, their parameters and the members of their bodies, one per line."""

from __future__ import annotations

import json
import sys
from typing import Any, Iterator


def members(schema: Any, path: str, typed: bool) -> Iterator[str]:
    """A request may come to accept more types, so only those of a response are listed."""
    kind = schema.get("type", "any")
    yield f"{path} {kind if isinstance(kind, str) else '|'.join(kind)}" if typed else path
    for name, member in schema.get("properties", {}).items():
        yield from members(member, f"{path}.{name}", typed)
    if "items" in schema:
        yield from members(schema["items"], f"{path}[]", typed)


def lines(operation: Any) -> Iterator[str]:
    yield f"is {operation['operationId']}"
    for parameter in operation.get("parameters", []):
        yield f"{parameter.get('in', 'shared')} {parameter.get('name') or parameter['$ref']}"
    for what, body in (("request", operation.get("requestBody", {})), ("response", operation["responses"]["200"])):
        for media, content in body.get("content", {}).items():
            root = what if media == "application/json" else f"{what}({media})"
            yield from members(content.get("schema", {}), root, what == "response")


for route, methods in json.load(sys.stdin)["paths"].items():
    for method, described in methods.items():
        for line in lines(described):
            print(method.upper(), route, line)
