"""Reads an OpenAPI document, and prints its routes, their parameters and the members of their bodies, one per line."""

from __future__ import annotations

import json
import sys
from typing import Any, Iterator

DOCUMENT = json.load(sys.stdin)


def resolve(schema: Any) -> Any:
    return DOCUMENT["components"]["schemas"][schema["$ref"].rsplit("/", 1)[1]] if "$ref" in schema else schema


def members(schema: Any, path: str, typed: bool) -> Iterator[str]:
    """A request may come to accept more types, so only those of a response are listed. `any` may become any type."""
    choices = [resolve(choice) for choice in resolve(schema).get("anyOf", [schema])]
    kinds = [choice.get("type", "any") for choice in choices]
    name = "|".join(kind if isinstance(kind, str) else "|".join(kind) for kind in kinds)
    yield from sorted({f"{path} {name}", f"{path} any"}) if typed else [path]
    for choice in choices:
        for name, member in choice.get("properties", {}).items():
            yield from members(member, f"{path}.{name}", typed)
        if "items" in choice:
            yield from members(choice["items"], f"{path}[]", typed)


def lines(operation: Any) -> Iterator[str]:
    yield f"is {operation['operationId']}"
    for parameter in operation.get("parameters", []):
        yield f"{parameter.get('in', 'shared')} {parameter.get('name') or parameter['$ref']}"
    success = next(iter(operation["responses"].values()))
    for what, body in (("request", operation.get("requestBody", {})), ("response", success)):
        for media, content in body.get("content", {}).items():
            root = what if media == "application/json" else f"{what}({media})"
            yield from members(content.get("schema", {}), root, what == "response")


for route, methods in DOCUMENT["paths"].items():
    for method, described in methods.items():
        for line in lines(described):
            print(method.upper(), route, line)
