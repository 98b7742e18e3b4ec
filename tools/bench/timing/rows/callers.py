"""The rows of other callers than an administrator: scoped tokens, links, clients with a codec, and the test kits."""

from ..row import READ, WRITE_VALUE, Finds, Row, Tool, stored, write
from .workflows import AWAIT, OWN

LINK = "| sed 's,.*/v1/,/v1/,'"
SCHEMA = "(echo 'BEGIN;'; sqlite3 -readonly data/catalog.db '.schema --nosys'; echo 'COMMIT;') >$u.sql"

READS = [
    Row("link, read", READ, Finds("completed"), before=f"clusterctl link create $finished {LINK}", http="GET $it"),
    Row("link, stream", READ, Finds("token ", "$n"), unit=100, linear=True,
        before=f"clusterctl link create $chunks {LINK}", http="GET $it/streams/text"),
    Row("scoped token, workflow list", READ, Finds("Await", "20"), caller="scoped",
        clusterctl="workflow list --state running --limit 20", http="GET /v1/instances?state=running&limit=20",
        sdk="instances(state='running', limit=20)", typescript="instances(state='running', take=20)"),
    Row("scoped token, workflow result", READ, Finds("[a-z]{100}"), caller="scoped",
        clusterctl="workflow wait $finished", http="GET /v1/instances/$finished", sdk="wait($finished)",
        c="workflow_wait $finished"),
    Row("scoped token, kv list", READ, Finds("many/", "$n"), unit=100, linear=True, caller="scoped",
        clusterctl="kv list many/", http="PAGES /v1/kv?prefix=many/&limit=1000", sdk="entries('many/')",
        c="key_list many/"),
    Row("test kit, simulation", write(commits="$n"), Finds("chained $n"), unit=2, linear=True, kit="simulate($n)"),
    # The function has 5 steps, and runs once without a fault and once for each of 10 faults.
    Row("test kit, crash test", write(commits="55"), Finds("repeat", "5"), kit="crash(5)"),
    Row("test kit, node", Tool("SQLite creates the catalog", "sqlite3 -bail $u.db <$u.sql"), Finds("stored"),
        before=SCHEMA, kit="node()"),
]

WRITES = [
    Row("link, signal", write(), stored(f"{OWN} AND state = 'completed'"),
        before=f"clusterctl link create $$({AWAIT}) --signal go {LINK}", http='POST $it "now"'),
    Row("link, start", WRITE_VALUE, stored("pi_instance WHERE process = 'Hook' AND instr(args, '$u')"), unit=1000,
        linear=True, before=f"clusterctl link create --start Hook {LINK}", http="POST $it $u$text"),
    Row("scoped token, workflow start", write(),
        stored("pi_instance WHERE key = 'Echo-$u' AND instr(started_by, 'scoped')"), caller="scoped",
        clusterctl="workflow start Echo a --key Echo-$u", http='POST /v1/workflows/Echo/start?key=Echo-$u {"note":"a"}',
        sdk="start('Echo', {'note': 'a'}, key='Echo-$u')", c="""workflow_start Echo '{"note":"a"}' Echo-$u"""),
    Row("encrypted task", write(commits="2"), stored(f"{OWN} AND instr(args, 'encoded') AND length(result) > $n"),
        unit=1000, linear=True, caller="encrypted", sdk="run('${Sdk}Encrypted', {'text': '$text'}, key='$u')"),
]
