"""Checks a response against the OpenAPI document. Unlike the document, it forbids what is not declared."""

from typing import Any, Iterator

TYPES = {str: {"string"}, int: {"integer", "number"}, float: {"number"}, bool: {"boolean"}, dict: {"object"}}
TYPES.update({list: {"array"}, type(None): {"null"}})
KEYWORDS = {"$ref", "anyOf", "type", "enum", "properties", "required", "additionalProperties", "items"}
# These describe the transfer or instruct a browser, and are not part of an operation.
GENERAL_HEADERS = {"Cache-Control", "Connection", "Content-Length", "Content-Security-Policy", "Content-Type", "Date"}
GENERAL_HEADERS |= {"Access-Control-Allow-Origin", "Vary"}
GENERAL_HEADERS |= {"Referrer-Policy", "Server", "Transfer-Encoding", "X-Accel-Buffering", "X-Content-Type-Options"}


def violations(document: Any, value: Any, schema: dict[str, Any], where: str) -> Iterator[str]:
    assert schema.keys() <= KEYWORDS, f"{where}: this check does not know {schema.keys() - KEYWORDS}"
    if "$ref" in schema:
        schema = document["components"]["schemas"][schema["$ref"].rsplit("/", 1)[1]]
    if "anyOf" in schema:
        found = [list(violations(document, value, choice, where)) for choice in schema["anyOf"]]
        yield from sum(found, []) if all(found) else []
    if "type" not in schema:
        return
    names = [schema["type"]] if isinstance(schema["type"], str) else schema["type"]
    if TYPES[type(value)].isdisjoint(names) or value not in schema.get("enum", [value]):
        yield f"{where}: {value!r:.100} is not {schema.get('enum', names)}"
    elif isinstance(value, list):
        for item in value:
            yield from violations(document, item, schema["items"], f"{where}[]")
    elif isinstance(value, dict):
        yield from (f"{where}.{name} is missing" for name in schema.get("required", []) if name not in value)
        for name, member in value.items():
            declared = schema.get("properties", {}).get(name, schema.get("additionalProperties", False))
            if declared is False:
                yield f"{where}.{name} is not declared; its value is {member!r:.100}"
            elif declared is not True:
                yield from violations(document, member, declared, f"{where}.{name}")
