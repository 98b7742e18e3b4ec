"""The rows of the cluster's state, its access control, and SQL."""

from ..row import READ, SCAN, WRITE_VALUE, Finds, Row, stored, write

QUERY = "SELECT id, key, process, state, started_ms FROM pi_instance LIMIT $n"
COUNT = "SELECT state, count(*) FROM pi_instance GROUP BY state"

READS = [
    Row("status", READ, Finds("bench"), clusterctl="status", http="GET /v1/status", c="status", web="#/"),
    Row("member list", READ, Finds("bench"),
        clusterctl="member list", http="GET /v1/members", sdk="watch_members(take=1)", c="members"),
    Row("node status", READ, Finds("bench"), clusterctl="node status", http="GET /v1/nodes"),
    Row("node holdings", READ, Finds("(?i)volume"),
        clusterctl="node holdings bench", http="GET /v1/members/bench/holdings"),
    Row("copies", READ, Finds("bench"), clusterctl="copies", http="GET /v1/copies"),
    Row("problems", READ, Finds("(?i)backup|problem"), clusterctl="problems"),
    Row("doctor", READ, Finds("restic"), clusterctl="doctor", http="GET /v1/doctor"),
    Row("metrics", READ, Finds("yearly-", "$n"), unit=2, linear=True, http="GET /metrics"),
    Row("stats", READ, Finds("store"), clusterctl="stats"),
    Row("usage", READ, Finds("(?i)cpu|sample"), clusterctl="top", http="GET /v1/usage", web="#/usage"),
    Row("health", READ, Finds("ready|ok"), http="GET /v1/health"),
    Row("openapi", READ, Finds("openapi"), http="GET /openapi.json"),
    Row("setting list", READ, Finds("each_window"), clusterctl="setting list", http="GET /v1/settings"),
    Row("namespace list", READ, Finds("other"), clusterctl="namespace list"),
    Row("extension list", READ, Finds("store"), clusterctl="extension list"),
    Row("secret list", READ, Finds("secret-", "$n"), unit=2, linear=True,
        clusterctl="secret list", http="GET /v1/secrets"),
    Row("token list", READ, Finds("token-", "$n"), unit=2, linear=True, clusterctl="token list", http="GET /v1/tokens"),
    Row("audit", READ, Finds("secret|token|job|register", "5"),
        clusterctl="audit --limit 20", http="GET /v1/audit?limit=20"),
    Row("sql rows", READ, Finds("Echo|Await|Broken", "$n"), unit=10, linear=True,
        clusterctl=f"sql '{QUERY}'", http=f'POST /v1/sql {{"sql":"{QUERY}","limit":$n}}', sdk=f"sql('{QUERY}')",
        c=f"query '{QUERY}'"),
    Row("sql count", SCAN, Finds("completed"), linear=True,
        clusterctl=f"sql '{COUNT}'", http=f'POST /v1/sql {{"sql":"{COUNT}"}}', sdk=f"sql('{COUNT}')",
        c=f"query '{COUNT}'"),
    Row("sql page", READ, Finds("pi_instance"), web="#/sql"),
    Row("catalog list", READ, Finds("once", "$n"), unit=5, linear=True,
        clusterctl="catalog list job", c="catalog_list job"),
    Row("catalog watch", READ, Finds("once|array|held", "$n"), unit=5, linear=True,
        before="clusterctl sql --format csv 'SELECT count(*) FROM job' | tail -n 1 | tr -dc 0-9",
        clusterctl="catalog watch job --count $it", c="catalog_watch job $it"),
    Row("backups page", READ, Finds("(?i)backup"), web="#/backups"),
]

WRITES = [
    Row("secret put", WRITE_VALUE, stored("secret WHERE name = '$u'"), unit=300, linear=True,
        clusterctl="secret put $u <$file", http="PUT /v1/secrets/$u $text"),
    Row("token create", write(), Finds("$u", after="clusterctl token list"),
        clusterctl="token create $u --role read", http='POST /v1/tokens {"name":"$u","role":"read"}'),
    Row("token revoke", write(), Finds("^0$$", after="clusterctl token list | grep -c $u || true"),
        before="clusterctl token create $u --role read", clusterctl="token revoke $u", http="DELETE /v1/tokens/$u"),
    Row("setting set", write(), Finds("257", after="clusterctl setting list"),
        before="clusterctl setting set each_window 256",
        clusterctl="setting set each_window 257", http='PUT /v1/settings/each_window {"value":"257"}'),
    Row("login link", READ, Finds("code"), clusterctl="ui --no-browser", http="POST /v1/login/codes"),
]
