"""Gives a site its history, all of which grows with the scale. The rows find the parts through the site's variables."""

import json
from itertools import batched

from .processes import wait_until
from .site import Site

DEFINITIONS = """
import File
process Nothing(n: Number) -> () { exec = ["/bin/true"] }
process Same(n: Number) -> Number
process Break() -> Number { exec = ["/bin/false"]  retries = 0 }
process Talk(n: Number) -> () { exec = ["seq", "-f", "spoken %g", n] }
process Copy(input: File) -> File { exec = ["cat", input]  stdout = file  output = "copy.txt" }
workflow Echo(note: Text) -> Text { note }
workflow Await(note: Text) -> Text { signal("go") as Text }
workflow Fan(items: [Number]) -> [Number] { each item in items { Same(item) } }
workflow Programs(items: [Number]) -> [()] { each item in items { Nothing(item) } }
workflow Broken() -> Number { Break() }
workflow Talker(n: Number) -> () { Talk(n) }
workflow Copier(input: File) -> File { Copy(input) }
job once { parameters = {note: Text}  exec = ["/bin/echo", note] }
"""

MORE_DEFINITIONS = """
process InC(text: Text) -> {text: Text}
process Mirror(n: Number) -> {n: Number} { pool = ["sed", "-un", "s/\\"input\\":/\\"output\\":/p"] }
process Cached(n: Number) -> Number { exec = ["/bin/echo", n]  cache = 1d }
workflow OneInC(text: Text) -> Text { InC(text).text }
workflow FanInC(items: [Number]) -> [Text] { each item in items { InC(f"item {item}").text } }
workflow Pooled(items: [Number]) -> [Number] { each item in items { Mirror(item).n } }
workflow Reusing(items: [Number]) -> [Number] { each item in items { Cached(item) } }
workflow Hook(request: Json) -> Json { request }
"""


def create(site: Site) -> None:
    (site.directory / "definitions.flow").write_text(DEFINITIONS)
    site.api("POST", "/v1/definitions", DEFINITIONS)
    site.api("POST", "/v1/definitions", MORE_DEFINITIONS)
    site.background(site.programs.native, "InC")
    for part in instances, long_instances, keys, jobs, names:
        part(site)


def start_many(site: Site, workflow: str, count: int, kind: str) -> list[int]:
    ids: list[int] = []
    for numbers in batched(range(count), 1000):
        starts = [{"args": {"note": site.letters(100)}, "key": f"{kind}-{number}"} for number in numbers]
        reply = site.api("POST", f"/v1/workflows/{workflow}/starts?labels=%7B%22kind%22:%22{kind}%22%7D", starts)
        ids += [item["id"] for item in reply["items"]]
    return ids


def run(site: Site, workflow: str, state: str = "completed", **arguments: object) -> int:
    instance = site.api("POST", f"/v1/workflows/{workflow}/start?wait=170s", arguments)
    assert instance["state"] == state, instance
    return int(instance["id"])


def instances(site: Site) -> None:
    """The instances that filters look for are the oldest, so that a scan from the newest must pass all others."""
    run(site, "Broken", "failed")
    start_many(site, "Echo", 10, "rare")
    waiting = start_many(site, "Await", 20 * site.scale, "waiting")
    finished = start_many(site, "Echo", 200 * site.scale, "common")
    site.variables |= {"history": len(finished), "finished": site.random.choice(finished), "waiting": waiting[0]}


def long_instances(site: Site) -> None:
    site.variables |= {
        "fan": run(site, "Fan", items=list(range(20 * site.scale))),
        "chain": run(site, "PyChain", n=10 * site.scale),
        "chunks": run(site, "PyChunks", n=100 * site.scale),
        "talker": run(site, "Talker", n=100 * site.scale),
    }


def keys(site: Site) -> None:
    versions = []
    for numbers in batched(range(100 * site.scale), 100):
        writes = [{"key": f"many/{number:06}", "value": site.letters(100)} for number in numbers]
        versions.append(site.api("POST", "/v1/transactions", {"then": writes})["version"])
    site.api("PUT", "/v1/kv/value", "stored" + site.letters(2000 * site.scale))
    site.variables["first_version"] = versions[0]
    for number in range(5 * site.scale):
        lease = site.api("POST", "/v1/leases", {"ttl": "1h", "owner": f"owner-{number}"})["id"]
        site.api("POST", f"/v1/locks/held-{number}/acquire", {"lease": lease})
    site.api("POST", "/v1/elections/chief/campaign", {"lease": lease, "value": "winner"})
    site.variables["lease"] = lease
    site.background("clusterctl", "service", "announce", "announced", "--tagged", "--", "cat")
    site.shell("clusterctl extension load store && clusterctl status --wait")
    site.shell(f"clusterctl store put space value stored{site.letters(1000 * site.scale)}")


def jobs(site: Site) -> None:
    scale = site.scale
    site.api("POST", "/v1/jobs", f"""
        job chatty {{ exec = ["seq", "-f", "line %g of the log", "{1000 * scale}"] }}
        job array {{ count = {3 * scale}  exec = ["/bin/true"] }}
        job server {{
            type = service  ports = ["http"]  volumes = {{data: "data"}}  update = {{min_healthy: 0s}}
            script = "seq {10000 * scale} | split -l 1000 - data/part; touch data/ready; exec sleep 3600"
        }}""")
    for _ in range(5 * scale):
        site.api("POST", "/v1/jobs/once/dispatch", {"note": site.letters(20)})
    wait_until("the batch jobs end", lambda: not site.api("GET", "/v1/jobs?active=true&type=batch&limit=1")["items"])
    site.shell("clusterctl job wait server --running --timeout 120s")
    site.variables["allocation"] = site.api("GET", "/v1/allocations?job=chatty")["items"][0]["id"]
    site.variables["slurm_job"] = site.shell("sbatch --parsable --wait -J ended -o /dev/null --wrap true")
    site.shell(f"for n in $(seq {3 * scale}); do sbatch -H -J held --wrap true; done")
    for number in range(2 * scale):
        site.api("PUT", f"/v1/schedules/yearly-{number}",
                 {"workflow": "Echo", "cron": "0 0 29 2 *", "args": {"note": "leap"}})


def names(site: Site) -> None:
    """Creates the things that are only listed, and the source files that rows send."""
    for number in range(2 * site.scale):
        site.api("PUT", f"/v1/secrets/secret-{number}", site.letters(40))
        site.api("POST", "/v1/tokens", {"name": f"token-{number}", "role": "read"})
        site.api("PUT", f"/v1/queue-limits/queue-{number}", {"concurrency": 5})
    site.api("PUT", "/v1/settings/each_window", {"value": "256"})
    site.shell("clusterctl --namespace other kv put key value")
    source = "".join(f'process StepNAME{number}(x: Number) -> Number {{ exec = ["expr", x, "+", "{number}"] }}\n'
                     f"workflow FlowNAME{number}(x: Number) -> Number {{ StepNAME{number}(StepNAME{number}(x)) }}\n"
                     for number in range(2 * site.scale))
    (site.directory / "template.flow").write_text(source)
    (site.directory / "listed.flow").write_text(source.replace("NAME", "Listed"))
    site.shell("clusterctl apply --project listed listed.flow")
    site.variables["items"] = json.dumps(list(range(2 * site.scale)), separators=(",", ":"))
