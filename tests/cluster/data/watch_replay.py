"""Folds the files FOLLOWER.KIND of watch_replay.sh, and fails unless they are true, or all known to be stale.

    watch_replay.py CLUSTERCTL true|stale FOLLOWER...
"""
import json
import subprocess
import sys
from collections import Counter
from pathlib import Path
from typing import Any

clusterctl, expected, *followers = sys.argv[1:]
State = dict[Any, Any]


def ask(node: str, *words: str) -> list[State]:
    command = [clusterctl, "--data-dir", node, "-o", "jsonl", *words]
    return [json.loads(line) for line in subprocess.run(command, stdout=subprocess.PIPE).stdout.splitlines()]


def fold(follower: str, kind: str) -> Any:
    state: State = {}
    stale = False
    for record in map(json.loads, Path(f"{follower}.{kind}").read_text().splitlines()):
        marker = record.get("marker")
        if marker in ("stale", "live"):
            stale = marker == "stale"
        elif marker in ("reset", "vacant"):
            state = {}
        elif marker == "removed":
            del state[record["id"]]
        elif marker == "restarted":
            pass
        elif kind == "keys":
            state[record["key"]] = record["value"]
        elif kind == "catalog":
            state[record["table"], record["id"]] = record["row"]
        elif kind == "collection":
            state[record["data"]] = state.get(record["data"], 0) + record["count"]
        elif kind == "members":
            state[record["id"]] = record
        else:
            state = record
    if stale or state.get("state") == "inactive":
        return "stale"
    return {key: value for key, value in state.items() if value is not None}


def cluster_state(node: str) -> State:
    return {
        "keys": {row["key"]: row["value"] for row in ask(node, "kv", "list", "k/")},
        "catalog": {(table, row["id"]): row for table in ("topic", "publication")
                    for row in ask(node, "catalog", "list", table)},
        "election": (ask(node, "election", "observe", "boss", "--once") or [{}])[0],
        "collection": Counter(line[1:] for line in Path("items").read_text().split()),
    }


def node_state(node: str) -> State:
    status = ask(node, "status")[0]
    return {
        "members": {row["id"]: row for row in ask(node, "member", "list")},
        "status": {key: status[key] for key in ("node", "state", "leader", "term")},
    }


def compare(follower: str, truth: State) -> None:
    for kind, state in truth.items():
        if (folded := fold(follower, kind)) != state:
            sys.exit(f"{follower}.{kind} gives {folded} instead of {state}")


if expected == "stale":
    compare(followers[0], dict.fromkeys(("keys", "catalog", "election", "collection", "members", "status"), "stale"))
else:
    shared = cluster_state(followers[0])
    for name in followers:
        compare(name, shared if name == "any" else shared | node_state(name))
