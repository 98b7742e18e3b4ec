"""With a session of SQLAlchemy, a step has a result exactly if its rows have committed."""

import concurrent.futures
import contextlib
import importlib.util
import threading

import clusterd
import psycopg
import pytest
import sqlalchemy
from clusterd.postgres import AsyncDatabase, Database, Outbox
from clusterd.testing import Node, Simulation
from sqlalchemy import orm
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from support import until

PSYCOPG = ["psycopg", "psycopg_async"]
DRIVERS = ["psycopg2", *PSYCOPG, *(["asyncpg"] if importlib.util.find_spec("asyncpg") else [])]


class Payment(orm.declarative_base()):
    __tablename__ = "payment"
    id = sqlalchemy.Column(sqlalchemy.Integer, primary_key=True)
    name = sqlalchemy.Column(sqlalchemy.Text)


class Bank:
    def __init__(self, driver, admin):
        self.admin, self.is_async = admin, "async" in driver
        create = create_async_engine if self.is_async else sqlalchemy.create_engine
        self.engine = create(f"postgresql+{driver}://", poolclass=sqlalchemy.pool.NullPool)
        self.sessions = orm.sessionmaker(self.engine, class_=AsyncSession if self.is_async else orm.Session)

    def column(self, query):
        return [row[0] for row in self.admin.execute(query)]

    def contents(self):
        return self.column("SELECT name FROM payment ORDER BY id"), self.column("SELECT result FROM clusterd_step")

    def transact(self, work, connect=None, async_work=None, **options):
        """`work` gets a plain session in any case."""
        worker, connect = clusterd.Worker(), connect or self.sessions

        @worker.task(retries=0)
        def pay():
            return Database(connect).transact(work, key="k", **options)

        @worker.task(retries=0)
        async def pay_async():
            function = async_work or (lambda session: session.run_sync(work))
            return await AsyncDatabase(connect).transact(function, key="k", **options)

        return Simulation(worker).run(pay_async if self.is_async else pay)

    def refuses(self, cause, *arguments):
        with pytest.raises(clusterd.WorkflowError, match=cause):
            self.transact(*arguments)
        assert self.contents() == ([], [])


@pytest.fixture(params=DRIVERS)
def bank(request, server, monkeypatch):
    for name, value in server.items():
        monkeypatch.setenv(name, value)
    with psycopg.connect(autocommit=True, options="-c synchronous_commit=local") as admin:
        admin.execute("""DROP SCHEMA public CASCADE; CREATE SCHEMA public;
            CREATE TABLE payment (id serial, name varchar(5) UNIQUE DEFERRABLE INITIALLY DEFERRED)""")
        Database(Bank("psycopg2", admin).sessions).create_tables()
        yield Bank(request.param, admin)


def adding(*names):
    return lambda session: session.add_all([Payment(name=name) for name in names]) or len(names)


def test_the_result_commits_once_with_the_objects(bank):
    bank.refuses("too long", adding("christopher"))
    bank.refuses("duplicate key", adding("ann", "ann"))  # Only the commit finds that.
    assert bank.transact(adding("ann"), bank.sessions.begin) == bank.transact(adding("bob", "eve")) == 1
    assert bank.contents() == (["ann"], ["1"])


def test_savepoints_isolation_and_the_events_of_the_session_work(bank):
    committed = []

    def work(session):
        for name in "ann", "christopher":
            with contextlib.suppress(sqlalchemy.exc.DBAPIError), session.begin_nested():
                adding(name)(session)
        sqlalchemy.event.listen(session, "before_commit", adding("late"))
        sqlalchemy.event.listen(session, "after_commit", lambda _: committed.append(bank.contents()))
        return session.scalar(sqlalchemy.text("SHOW transaction_isolation"))

    bank.transact(work, isolation="serializable")
    assert committed == [(["ann", "late"], ['"serializable"'])]


def test_the_options_of_the_connection_take_effect_or_warn(bank, caplog):
    bank.admin.execute("""DROP SCHEMA IF EXISTS tenant CASCADE; CREATE SCHEMA tenant;
        CREATE TABLE tenant.payment (id serial, name text)""")

    def work(session):
        session.connection(execution_options={"schema_translate_map": {None: "tenant"}})
        session.connection(execution_options={"isolation_level": "SERIALIZABLE"})
        adding("ann")(session)

    bank.transact(work)
    assert "isolation_level of session.connection() has no effect" in caplog.text
    assert (bank.column("SELECT name FROM tenant.payment"), bank.contents()[0]) == (["ann"], [])


def test_what_could_not_commit_together_is_refused(bank):
    def changed():
        adding("early")(session := bank.sessions())
        return session

    bank.refuses("must not commit", lambda session: [adding("ann")(session), session.commit()])
    bank.refuses("must not commit or roll back", lambda session: [session.rollback(), adding("ann")(session)])
    bank.refuses("already has changes", adding("ann"), changed)
    automatic = bank.engine.execution_options(isolation_level="AUTOCOMMIT")
    bank.refuses("AUTOCOMMIT", adding("ann"), lambda: bank.sessions(bind=automatic))
    if PSYCOPG and not bank.is_async:
        with bank.engine.connect() as connection:
            connection.begin()
            bank.refuses("has not committed", adding("ann"), lambda: bank.sessions(bind=connection))


def test_a_commit_without_a_standby_is_not_a_result(bank):
    def require(names):
        bank.admin.execute(f"ALTER SYSTEM SET synchronous_standby_names = '{names}'")
        bank.admin.execute("SELECT pg_reload_conf()")

    def repeat():  # It commits until the setting has taken effect.
        until(lambda: bank.transact(adding("ann")) != 1)

    cancel = "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
    with concurrent.futures.ThreadPoolExecutor() as pool, contextlib.ExitStack() as stack:
        stack.callback(require, "")
        require("standby")
        attempts = pool.submit(repeat)
        until(lambda: bank.column(cancel))
        assert "no standby has confirmed" in str(attempts.exception(60))


def test_a_transaction_on_two_engines_is_refused(bank):
    other = bank.engine.execution_options(logging_token="other")

    def split():
        return bank.sessions(binds={Payment: other})

    def ignoring(session):
        with contextlib.suppress(clusterd.NonRetryableError):
            session.get(Payment, 1)
        adding("ann")(session)

    for work in adding("ann"), ignoring, lambda session: sqlalchemy.event.listen(session, "before_commit", adding("a")):
        bank.refuses("several engines", work, split)
    binds = {Payment: other, Bank: bank.engine}
    bank.refuses("several engines", adding("ann"), lambda: bank.sessions(bind=None, binds=binds))
    if not bank.is_async:
        with split() as session:
            with pytest.raises(clusterd.NonRetryableError, match="several engines"), session.begin():
                Outbox(session).start("Pay")
                adding("ann")(session)
            assert bank.contents() == ([], []) and not bank.column("SELECT id FROM clusterd_outbox")
            with session.begin():  # It has no row of the outbox.
                session.connection()
                adding("ann")(session)
    assert bank.transact(adding(), split) == 0


@pytest.mark.parametrize("kind", ["usual", "binds", *(["manual"] if PSYCOPG else [])])
def test_the_outbox_writes_in_the_session(bank, kind):
    options = {"binds": {"bind": None, "binds": {Payment: bank.engine}}, "manual": {"autobegin": False}}
    bank.sessions.configure(**options.get(kind, {}))
    if not bank.is_async:
        for connect in bank.sessions, bank.sessions.begin:
            Database(connect).create_tables()

    def work(session):
        adding(names.pop())(session)
        return Outbox(session).start("Pay", {"note": ":p0 %s"})

    async def async_work(session):
        await work(session)

    names = ["ann", "christopher"]
    arguments = [lambda session: bool(work(session)), None, async_work]
    bank.refuses("too long", *arguments)
    bank.transact(*arguments)
    assert bank.column("SELECT body::json FROM clusterd_outbox") == [{"note": ":p0 %s"}]


@pytest.mark.parametrize("bank", [each for each in DRIVERS if "async" not in each], indirect=True)
def test_the_relay_and_pruning_take_sessions(bank):
    scoped, stop = orm.scoped_session(bank.sessions), threading.Event()
    Outbox(scoped).start("Pay", key="a")
    scoped.commit()
    with bank.engine.begin() as connection:
        Outbox(connection).start("Pay", key="b")
    with Node() as node, concurrent.futures.ThreadPoolExecutor() as pool, contextlib.ExitStack() as stack:
        node.client.register("workflow Pay() -> Number { 1 }")
        stack.callback(stop.set)
        pool.submit(Database(bank.sessions.begin).relay, node.client, stop)
        until(lambda: bank.column("SELECT state FROM clusterd_outbox") == ["delivered"] * 2)
        assert Database(scoped).prune(node.client, 0) == 0
        assert node.client.wait(clusterd.Key("a")) == 1
        node.client.delete_instance(clusterd.Key("a"))
        until(lambda: Database(scoped).prune(node.client, 0) == 1)


@pytest.mark.parametrize("bank", [each for each in DRIVERS if "async" not in each], indirect=True)
def test_a_stop_interrupts_a_wait_of_the_session(bank):
    stop = threading.Event()
    with Node() as node, concurrent.futures.ThreadPoolExecutor() as pool, bank.engine.begin() as migration:
        migration.exec_driver_sql("LOCK clusterd_outbox")
        relay = pool.submit(Database(bank.sessions).relay, node.client, stop)
        try:
            until(lambda: bank.column("SELECT pid FROM pg_stat_activity WHERE wait_event = 'relation'"))
        finally:
            stop.set()
        assert relay.result(30) is None


if PSYCOPG:
    @pytest.mark.parametrize("bank", PSYCOPG, indirect=True)
    def test_the_session_of_a_driver_connection_is_flushed_first(bank):
        session, other, names = bank.sessions(), bank.sessions(), ["ann", "christopher"]
        adding("other")(other)

        @contextlib.contextmanager
        def connect():
            with session, session.begin():
                yield session.connection().connection.driver_connection

        @contextlib.asynccontextmanager
        async def connect_async():
            async with session, session.begin():
                yield (await (await session.connection()).get_raw_connection()).driver_connection

        def work(_):
            return adding(names.pop())(session)

        async def async_work(connection):
            return work(connection)

        arguments = work, connect_async if bank.is_async else connect, async_work
        bank.refuses("too long", *arguments)
        assert bank.transact(*arguments) == 1
        assert bank.contents() == (["ann"], ["1"]) and other.new
