"""Transactional steps and the outbox of both SDKs, with a real PostgreSQL. TRANSFERS sizes the largest test."""

import contextlib
import datetime
import os
import signal
import subprocess
import time
from pathlib import Path

import psycopg
import pytest
from clusterd import Client, Key, WorkflowError
from clusterd.encryption import Encryption
from clusterd.postgres import Outbox
from scenario_cluster import Cluster, kill
from support import until

TRANSFERS = int(os.environ.get("TRANSFERS", 2000))
ROUNDS = 10
TRACEPARENT = f"00-{'1' * 32}-{'2' * 16}-01"
STATES = "SELECT state FROM clusterd_outbox ORDER BY id"


def case(system, name, **arguments):
    return system.client.run("Case", {"name": name, **arguments}, timeout=120)


def settled(system):
    until(lambda: not {"pending", "sending"} & set(system.column(STATES)))
    return system.column(STATES)


def test_transfers_commit_once_under_kills(system):
    client, token = system.client, system.relay_token()
    crashes = {"CRASH_EVERY": str(max(TRANSFERS // 10, 25))}  # The worker also kills itself right after a commit.
    workers = [system.start_worker(**crashes) for _ in range(2)]
    relays = [system.start("relay", CLUSTERD_TOKEN=token) for _ in range(2)]

    def committed():
        workers[:] = [each if each.poll() is None else system.start("worker", **crashes) for each in workers]
        assert [each.poll() for each in relays] == [None, None]
        return system.column("SELECT count(*) FROM ledger")[0]

    for turn in range(ROUNDS):
        first, end = (1 + TRANSFERS * each // ROUNDS for each in (turn, turn + 1))
        system.run("produce", first, end)
        until(lambda: committed() >= first, 300)
        system.column("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'program'")
        kill(workers[turn % 2])
        kill(relays[turn % 2])
        relays[turn % 2] = system.start("relay", CLUSTERD_TOKEN=token)
        if turn % 3 == 1:
            system.cluster.start(system.cluster.kill_leader())
    until(lambda: committed() >= TRANSFERS and client.count(workflow="Transfer", state="completed") >= TRANSFERS, 900)

    numbers = range(1, TRANSFERS + 1)
    assert settled(system) == ["delivered"] * (TRANSFERS + 2 * len(numbers[::2]))
    assert system.column("SELECT n FROM ledger ORDER BY n") == list(numbers)
    balances = [-sum(n for n in numbers if n % 5 == each) for each in range(5)]
    balances += [sum(n for n in numbers if n % 7 == each) for each in range(7)]
    assert system.column("SELECT cents FROM account ORDER BY id") == balances
    entries = system.column("SELECT id FROM ledger ORDER BY n")
    results = sorted((each["args"]["n"], each["result"]) for each in client.instances(workflow="Transfer"))
    assert results == [(n, [entry, [0, 1] if n % 2 else []]) for n, entry in zip(numbers, entries)]


def test_a_row_carries_its_trace_context(system):
    system.start_worker()
    system.run("traced")
    system.start("relay", CLUSTERD_TOKEN=system.relay_token())
    assert settled(system) == ["delivered"]
    assert TRACEPARENT in str(list(system.client.history(Key("notes-traced"))))
    system.connection.execute("ALTER TABLE clusterd_outbox DROP COLUMN traceparent")  # As release 0.10 has made it.
    Outbox(system.connection).signal(Key("notes-traced"), "note", "end")
    assert system.client.wait(Key("notes-traced"), 120) == []


def test_results_and_keys(system):
    system.start_worker()
    assert case(system, "exact") is True
    assert [case(system, "plain", key=key) for key in "aab"] == [2, 2, 3]
    assert case(system, "plain", key="a", step="another") == 4
    assert system.column("SELECT id FROM ledger ORDER BY id") == [1, 2, 3, 4]
    assert [system.client.run("Other", {"key": "a"}, timeout=120) for _ in range(2)] == [5, 5]


def test_a_key_is_used_once_in_an_attempt(system):
    system.start_worker()
    with pytest.raises(WorkflowError, match="one for each key"):
        case(system, "same key")
    assert system.column("SELECT count(*) FROM ledger") == [2]


@pytest.mark.parametrize("cluster", ["typescript"], indirect=True)
def test_orms(system):
    subprocess.run(["node", "orms.js"], env={**os.environ, **system.server}, check=True, timeout=300)


def test_isolation(system):
    system.start_worker()
    assert case(system, "isolation", key="serializable") == {"transaction_isolation": "serializable"}
    with pytest.raises(WorkflowError, match="must be one of"):
        case(system, "isolation", key="strict")


def test_mistakes_fail_the_step(system):
    system.start_worker()
    for name, message, rows in [
        ("raises", "", 0), ("unstorable", "the result", 0), ("rolls back", "must not commit or roll back", 0),
        ("twice", "one transaction without a key", 1), ("commits", "must not commit or roll back", 2),
    ]:
        with pytest.raises(WorkflowError, match=message or None) as caught:
            case(system, name)
        assert system.column("SELECT count(*) FROM ledger") == [rows], name
    system.client.retry(caught.value.instance)
    with pytest.raises(WorkflowError, match="must not commit"):
        system.client.wait(caught.value.instance, 120)
    assert system.column("SELECT count(*) FROM ledger") == [2]


def test_a_commit_without_a_standby_is_not_a_result(system, tmp_path):
    def require(names):
        system.connection.execute(f"ALTER SYSTEM SET synchronous_standby_names = '{names}'")
        system.connection.execute("SELECT pg_reload_conf()")

    def waits():
        return system.column("SELECT backend_xid::text FROM pg_stat_activity WHERE wait_event = 'SyncRep'")

    def cancel_wait():
        system.column("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'")

    # These settings would hide the warning, and skip the wait.
    system.start_worker(PGOPTIONS="-c client_min_messages=error -c synchronous_commit=off")
    system.stack.callback(require, "")
    require("standby")
    (tmp_path / "probe").write_text("UPDATE account SET cents = 0")  # It commits until the setting has taken effect.
    probe = subprocess.Popen(["pgbench", "-n", "-T", "120", "-f", tmp_path / "probe"], env=system.environment)
    system.stack.callback(kill, probe)
    until(waits)
    kill(probe)
    cancel_wait()
    until(lambda: not waits())

    instance = system.client.start("Case", {"name": "plain"})
    first = until(waits)
    cancel_wait()
    until(lambda: waits() not in ([], first))  # The retry has found the row, and waits too.
    assert system.client.instance(instance)["state"] == "running"
    cancel_wait()
    with pytest.raises(WorkflowError, match="UnknownOutcomeError"):
        system.client.wait(instance, 120)

    system.client.retry(instance)
    until(waits)
    command = ["pg_receivewal", "--synchronous", "-D", tmp_path, "-d", "application_name=standby"]
    system.stack.callback(kill, subprocess.Popen(command, env=system.environment))
    assert system.client.wait(instance, 120) == 1
    assert system.column("SELECT id FROM ledger") == [1]


def test_an_event_passes_through_a_table_of_release_0_10(system):
    system.connection.execute("""ALTER TABLE clusterd_outbox DROP CONSTRAINT clusterd_outbox_route,
        ADD CHECK (path ~ '^/v1/(workflows|instances)/[^/?]+/(start|signals/[^/?]+)([?]|$)')""")
    system.run("tables")
    declaration = b'{"workflows": [{"name": "Read", "on": ["note.written"], "flow": {"when_busy": "skip"}}]}'
    system.client.transport.write("POST", "/v1/declarations", declaration)
    for _ in range(2):  # The flow control skips the second start.
        system.run("event")
    system.start("relay")
    assert settled(system) == ["delivered"] * 2
    started = [row["args"] for row in system.client.instances(workflow="Read")]
    assert started == [{"event": "note.written", "key": 7, "value": "hello"}]


def test_late_commits_and_refusals(system):
    system.start_worker()
    system.start("relay", CLUSTERD_TOKEN=system.relay_token())
    system.run("notes")
    assert settled(system) == ["delivered"] * 2
    assert system.client.wait(Key("notes-é/1"), 120) == ["'%s $1"]
    assert system.client.count(labels={"a": "b"}) == 1

    slow, outbox = system.connect(), Outbox(system.connection)
    Outbox(slow).signal(Key("notes-2"), "note", "late")
    outbox.signal(Key("nobody"), "note")
    outbox.start("Notes", key="notes-2")
    outbox.signal(Key("notes-2"), "note", "early")
    assert settled(system)[2:] == ["refused", "delivered", "delivered"]
    assert "nobody" in system.column("SELECT error FROM clusterd_outbox WHERE state = 'refused'")[0]
    problems = "SELECT substr(cause, -3) AS count FROM problem WHERE kind = 'outbox_undelivered'"
    outbox.start("Undeployed")  # It stays pending.
    until(lambda: system.client.sql(problems) == [{"count": ": 2"}])
    system.connection.execute("DELETE FROM clusterd_outbox WHERE state <> 'delivered'")
    until(lambda: not system.client.sql(problems))
    system.run("tables")  # It does not wait for the open transaction.
    slow.commit()
    outbox.signal(Key("notes-2"), "note", "end")
    assert system.client.wait(Key("notes-2"), 120) == ["early", "late"]
    with pytest.raises(psycopg.errors.CheckViolation):
        system.connection.execute("INSERT INTO clusterd_outbox (path, body) VALUES ('/v1/instances/1/cancel', '')")


def test_a_stop_interrupts_a_delivery_and_the_next_relay_completes_it(system):
    system.client.register("workflow Interrupted() -> Number { 1 }")
    Outbox(system.connection).start("Interrupted")
    system.connection.execute("""SELECT pg_advisory_lock(1); CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql
        AS 'BEGIN PERFORM pg_advisory_xact_lock(1); RETURN NULL; END';
        CREATE TRIGGER hold AFTER UPDATE OF marker ON clusterd_outbox EXECUTE FUNCTION hold()""")
    relay = subprocess.Popen([*system.cluster.program, "stoppable"], env=system.environment, stdin=subprocess.PIPE)
    system.stack.callback(kill, relay)
    until(lambda: system.column("SELECT pid FROM pg_stat_activity WHERE wait_event = 'advisory'"))
    with contextlib.ExitStack() as frozen:
        for node in system.cluster.nodes.values():
            frozen.callback(node.send_signal, signal.SIGCONT)
            node.send_signal(signal.SIGSTOP)
        system.connection.execute("SELECT pg_advisory_unlock(1)")
        relay.communicate(timeout=60)
    assert relay.returncode == 0 and system.column(STATES) == ["sending"]
    system.start("relay")
    assert settled(system) == ["delivered"] and system.client.count(workflow="Interrupted") == 1


def test_a_stop_interrupts_a_wait_in_the_database(system):
    system.client.register("workflow Blocked() -> Number { 1 }")
    Outbox(system.connection).start("Blocked")
    migration = system.connect()
    migration.execute("LOCK clusterd_outbox")
    relay = subprocess.Popen([*system.cluster.program, "stoppable"], env=system.environment, stdin=subprocess.PIPE)
    system.stack.callback(kill, relay)
    until(lambda: system.column("SELECT pid FROM pg_stat_activity WHERE wait_event = 'relation'"))
    relay.communicate(timeout=30)
    assert relay.returncode == 0
    migration.rollback()
    system.start("relay")
    assert settled(system) == ["delivered"] and system.client.count(workflow="Blocked") == 1


def test_a_late_row_can_be_sent_again(system):
    system.start_worker()
    system.start("relay", CLUSTERD_TOKEN=system.relay_token())
    slow = system.connect()
    Outbox(slow).start("Missing", key="notes-late")
    Outbox(system.connection).start("Notes", key="notes-late")
    assert settled(system) == ["delivered"]
    slow.commit()
    until(lambda: system.column("SELECT error FROM clusterd_outbox WHERE id = 1")[0])
    system.connection.execute("UPDATE clusterd_outbox SET path = replace(path, 'Missing', 'Notes')")
    assert settled(system) == ["delivered"] * 2


def test_rows_wait_for_a_workflow_or_a_token(system, tmp_path):
    outbox, log = Outbox(system.connection), tmp_path / "log"
    system.start_worker()
    outbox.start("Late", key="late-1")
    outbox.start("Notes", key="order-17")  # The key is outside the scope.
    for note in 1, 2, "end":
        outbox.signal(Key("order-17"), "note", note)
    for _ in range(100):  # As many as the relay reads at once.
        outbox.signal(Key("late-1"), "note")
    outbox.start("Notes")
    token = system.token(name="late", role="app", workflows="Late,Notes", keys="outbox/")
    relay = system.start("relay", system.stack.enter_context(log.open("w")), CLUSTERD_TOKEN=token)
    until(lambda: system.column(STATES)[-1] == "delivered")
    missing, forbidden, behind = system.column("SELECT error FROM clusterd_outbox ORDER BY id LIMIT 3")
    assert "Late" in missing and "permission denied" in forbidden and behind == "it waits for row 2"
    system.connection.execute("DELETE FROM clusterd_outbox WHERE id > 5")
    system.client.register("workflow Late() -> Number { 1 }")
    assert system.client.wait(until(lambda: next(system.client.instances(workflow="Late"), None))["id"], 120) == 1
    assert [log.read_text().count(each) for each in (missing, forbidden)] == [1, 1]
    kill(relay)
    system.client.transport.request("DELETE", "/v1/tokens/late")
    system.start("relay", CLUSTERD_TOKEN=system.token(name="late", role="app", workflows="*", keys="outbox/"))
    assert settled(system) == ["delivered"] * 5
    assert system.client.wait(Key("order-17"), 120) == [1, 2]


def test_rows_that_a_restore_has_lost(system, tmp_path):
    outbox, log, root, token = Outbox(system.connection), tmp_path / "log", system.cluster.root, system.relay_token()
    system.start_worker()
    relay = system.start("relay", CLUSTERD_TOKEN=token)
    outbox.start("Notes", key="notes-saved")
    settled(system)
    outbox.signal(Key("notes-saved"), "note", 1)  # Once this is delivered, the first row has its last receipt.
    settled(system)
    control = os.environ["CLUSTERCTL"]
    subprocess.run([control, "--data-dir", root / "a", "snapshot", "save", tmp_path / "copy"], check=True)
    outbox.start("Notes", key="notes-lost")
    outbox.signal(Key("notes-saved"), "note", "old")
    assert settled(system) == ["delivered"] * 4
    kill(relay)

    subprocess.run([control, "snapshot", "restore", tmp_path / "copy", "--data-dir", tmp_path / "new"], check=True)
    command = [os.environ["CLUSTERD_PROGRAM"], "--data-dir", tmp_path / "new", "--secret-file", root / "secret"]
    command += ["--name", "new", "--listen", "127.0.0.1:0", "--http", "127.0.0.1:0"]
    system.stack.callback(kill, subprocess.Popen(command, stderr=subprocess.DEVNULL))
    url = Cluster(tmp_path).line("new", "http-endpoint")
    system.start("relay", system.stack.enter_context(log.open("w")), CLUSTERD_URL=url, CLUSTERD_TOKEN=token)
    until(lambda: "UPDATE" in log.read_text() and system.column(STATES)[::2] == ["delivered", "lost"])
    assert "a transact without a key will commit again" in log.read_text()
    outbox.signal(Key("notes-saved"), "note", "new")
    outbox.signal(Key("notes-lost"), "note")  # A refused row overtakes nothing.
    assert settled(system)[2:] == ["lost", "lost", "delivered", "refused"]
    problems = "SELECT cause FROM problem WHERE kind = 'outbox_undelivered'"
    admin = Client(url, Cluster(tmp_path).line("new", "token"))
    until(lambda: [row["cause"][-3:] for row in admin.sql(problems)] == [": 3"])
    system.connection.execute(next(line for line in log.read_text().splitlines() if "UPDATE" in line))
    assert settled(system)[2:5] == ["delivered", "refused", "delivered"]
    until(lambda: [row["cause"][-3:] for row in admin.sql(problems)] == [": 2"])
    until(lambda: "row 4 of clusterd_outbox is refused: the later row 5" in log.read_text())
    system.connection.execute("UPDATE clusterd_outbox SET state = 'pending' WHERE id = 4")
    assert settled(system)[3] == "refused"
    assert Client(url, token).instance(Key("notes-lost"))["state"] == "running"


def test_a_row_that_was_sent_but_not_marked(system):
    system.start_worker()
    system.connection.execute("""
        CREATE SEQUENCE failures;
        CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'no %', nextval('failures'); END $$;
        CREATE TRIGGER fail BEFORE UPDATE ON clusterd_outbox FOR EACH ROW
            WHEN (NEW.state = 'delivered') EXECUTE FUNCTION fail()""")
    outbox, token = Outbox(system.connection), system.relay_token()

    def deliver(write, second_token):
        """Another token makes the cluster forget the first delivery, as a day would."""
        system.connection.execute("ALTER SEQUENCE failures RESTART; ALTER TABLE clusterd_outbox ENABLE TRIGGER fail")
        write()
        relay = system.start("relay", CLUSTERD_TOKEN=token)
        until(lambda: system.column("SELECT last_value FROM failures")[0] >= 2)
        kill(relay)
        system.connection.execute("ALTER TABLE clusterd_outbox DISABLE TRIGGER fail")
        relay = system.start("relay", CLUSTERD_TOKEN=second_token)
        state = settled(system)[-1]
        kill(relay)
        return state

    before = system.client.count(workflow="Notes")
    assert deliver(lambda: outbox.start("Notes", key="notes-3"), system.relay_token()) == "delivered"
    assert deliver(lambda: outbox.signal(Key("notes-3"), "note", 1), token) == "delivered"
    assert deliver(lambda: outbox.signal(Key("notes-3"), "note", 2), system.relay_token()) == "unknown"
    system.client.signal(Key("notes-3"), "note", "end")
    assert system.client.wait(Key("notes-3"), 120) == [1, 2]
    assert system.client.count(workflow="Notes") == before + 1
    outbox.start("Notes")
    assert system.start("relay", CLUSTERD_TOKEN=system.token(role="app", workflows="Notes")).wait(120) == 1
    assert system.column(STATES)[-1] == "pending"


def test_rows_are_encrypted_and_the_relay_stores_large_values_without_the_key(system):
    key, counts = "A" * 43 + "=", (1, 300000)
    system.start_worker(KEY=key)
    for count in counts:
        system.run("private", count, KEY=key)
    system.start("relay", CLUSTERD_TOKEN=system.token(role="app", workflows="Private", keys="outbox/"))
    assert settled(system) == ["delivered"] * 2
    client = Client(*system.cluster.environment().values(), codec=Encryption(key))
    assert [client.wait(Key(f"private-{count}"), 120) for count in counts] == ["secret" * count for count in counts]
    rows = system.column("SELECT body FROM clusterd_outbox UNION ALL SELECT result FROM clusterd_step")
    assert len(rows) == 4 and not any("secret" in row for row in rows)


def test_the_relay_refuses_a_large_value_with_a_link(system):
    system.client.register("workflow Hook(request: Json) -> Json { request }")
    link, outbox = system.client.start_link("Hook"), Outbox(system.connection)
    for size in 2_000_000, 1:
        outbox.start("Hook", {"request": [link, "x" * size]})
    system.start("relay")
    assert settled(system) == ["refused", "delivered"]
    assert "pass the link in a separate" in system.column("SELECT error FROM clusterd_outbox ORDER BY id")[0]
    assert system.client.count(workflow="Hook") == 1


def test_a_row_carries_the_types_of_its_values(system):
    outbox, day = Outbox(system.connection), datetime.date(2030, 1, 1)
    system.start_worker()
    system.start("relay")
    outbox.start("Notes", key="typed")
    outbox.signal(Key("typed"), "note", day)
    assert settled(system) == ["delivered"] * 2
    assert {"types": '"date"'} in system.client.sql("SELECT types FROM value_types")


def test_pruning_needs_age_and_a_deleted_instance(system):
    client, outbox = system.client, Outbox(system.connection)
    system.start_worker()
    system.start("relay")
    for name in "kept", "gone", "foreign":
        outbox.start("Case", {"name": "plain", "key": name}, key=name)
    for name in "notes-kept", "notes-gone":
        outbox.start("Notes", key=name)
        outbox.signal(Key(name), "note", "end")
    outbox.signal(Key("nobody"), "note")
    settled(system)
    for name in "kept", "gone", "foreign", "notes-gone":
        client.wait(Key(name), 120)
        if name != "kept":
            client.delete_instance(Key(name))
    later = client.start("Case", {"name": "plain", "key": "kept"})  # It finds the row, which "kept" still needs.
    client.wait(later, 120)
    client.delete_instance(later)
    system.connection.execute("UPDATE clusterd_step SET lineage = 'another cluster' WHERE key = 'foreign'")
    with pytest.raises(subprocess.CalledProcessError):
        system.run("prune", 0, CLUSTERD_TOKEN=system.relay_token())
    reader = system.token(role="read")
    assert system.run("prune", 3600, CLUSTERD_TOKEN=reader) == "0\n"
    assert system.run("prune", 0, CLUSTERD_TOKEN=reader) == "5\n"
    assert system.column("SELECT key FROM clusterd_step ORDER BY key") == ["foreign", "kept"]
    assert system.column("SELECT id FROM clusterd_outbox ORDER BY id") == [1, 4, 5, 8]


@pytest.mark.parametrize("more", [{}, {"RUN_DOCS_DEPLOY": "PGHOST PGUSER PGDATABASE"}], ids=["by hand", "deployed"])
def test_the_guide(server, more):
    root = Path(__file__).parents[2]
    with psycopg.connect(host=server["PGHOST"], user="app", dbname="postgres", autocommit=True) as connection:
        connection.execute("DROP DATABASE IF EXISTS guide WITH (FORCE)")
        connection.execute("CREATE DATABASE guide")
    environment = {**os.environ, **server, "PGDATABASE": "guide", "RUN_DOCS_BY": "tests/postgres/test_postgres.py"}
    programs = [Path(os.environ[name]).parent for name in ("CLUSTERD_PROGRAM", "CLUSTERCTL")]
    command = [root / "tests/docs/run_docs.sh", root / "docs/guides/postgres.md", root, *programs]
    subprocess.run(command, env={**environment, **more}, check=True)


@pytest.mark.parametrize("cluster", ["typescript"], indirect=True)
def test_the_program_of_the_guide_ends_on_sigterm(system):
    """This pool never closes an idle connection, so one that is left open would keep the program alive."""
    source = Path("bank.js").read_text()
    Path("patient.js").write_text(source.replace("new pg.Pool()", "new pg.Pool({ idleTimeoutMillis: 0 })"))
    assert "new pg.Pool()" in source
    process = subprocess.Popen(["node", "patient.js"], env=system.environment)
    system.stack.callback(kill, process)
    until(lambda: process.pid in [each.get("pid") for each in system.client.workers()])
    process.terminate()
    assert process.wait(60) == 0


def test_a_deployed_relay_keeps_a_task(system):
    clusterctl = [os.environ["CLUSTERCTL"], "--data-dir", system.cluster.root / "a"]
    variables = [f"--env={name}={system.environment[name]}" for name in (*system.server, "PYTHONPATH")]
    program = [str(Path(each).absolute()) if Path(each).exists() else each for each in system.cluster.program]
    options = ["--name", "idle", "--count", "0..2", "--idle", "1s", "--no-files", *variables]
    subprocess.run([*clusterctl, "deploy", *options, "--", *program, "both"], check=True)
    system.stack.callback(subprocess.run, [*clusterctl, "job", "stop", "idle", "--wait"])
    time.sleep(4)  # A job without a relay has no task by then.
    Outbox(system.connection).start("Notes", key="late")
    assert settled(system) == ["delivered"]


def test_a_deployed_worker_relays_with_the_token_of_its_job(system, tmp_path):
    """It takes over from a relay with a token, on a table of release 0.5, and both kinds of receipt stay valid."""
    outbox, client, control = Outbox(system.connection), system.client, os.environ["CLUSTERCTL"]
    clusterctl = [control, "--data-dir", system.cluster.root / "a"]
    system.connection.execute("ALTER TABLE clusterd_outbox DROP COLUMN job")
    client.register("workflow Foreign() -> Number { 1 }")
    relay = system.start("relay", CLUSTERD_TOKEN=system.token(role="app", workflows="*", keys="outbox/"))
    outbox.start("Foreign")
    assert settled(system) == ["delivered"]
    until(lambda: system.column("SELECT receipt FROM clusterd_outbox") == [client.get("outbox/receipt").version])
    kill(relay)

    variables = [f"--env={name}={system.environment[name]}" for name in (*system.server, "PYTHONPATH")]
    program = [str(Path(each).absolute()) if Path(each).exists() else each for each in system.cluster.program]
    deploy = [*clusterctl, "deploy", "--name", "bank", "--count", "2", "--no-files", *variables, "--", *program, "both"]
    subprocess.run(deploy, check=True)
    system.stack.callback(subprocess.run, [*clusterctl, "job", "stop", "bank", "--wait"])
    outbox.start("Notes", key="own")
    for note in 1, 2, "end":
        outbox.signal(Key("own"), "note", note)
    assert (settled(system), client.wait(Key("own"))) == (["delivered"] * 5, [1, 2])
    outbox.start("Foreign")
    until(lambda: "not among" in str(system.column("SELECT error FROM clusterd_outbox WHERE id = 6")))
    system.connection.execute("DELETE FROM clusterd_outbox WHERE id = 6")

    system.start("relay", CLUSTERD_TOKEN=system.relay_token())
    subprocess.run([*clusterctl, "job", "restart", "bank"], check=True)
    assert system.column(STATES) == ["delivered"] * 5
    client.delete("clusterd/jobs/bank/outbox/receipt")  # As a restore would.
    until(lambda: system.column(STATES) == ["delivered"] + ["lost"] * 4)
    until(lambda: client.sql("SELECT 1 FROM problem WHERE kind = 'outbox_undelivered'"))
