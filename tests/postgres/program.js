// The worker, the relay and the producer that test_postgres.py runs. program.py does the same in Python.
import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { Client, currentCall, Encryption, Worker } from "clusterd";
import { Database, Outbox } from "clusterd/postgres";
import pg from "pg";

const pool = new pg.Pool({ allowExitOnIdle: true }).on("error", () => {});
const database = new Database(pool);
const codec = process.env.KEY ? new Encryption(process.env.KEY) : undefined;
const worker = new Worker({ client: new Client({ codec }), concurrency: 4 });
const MOVE = "UPDATE account SET cents = cents + $1 WHERE id = $2";
const insert = async (db, n = 0) => (await db.query("INSERT INTO ledger (n) VALUES ($1) RETURNING id", [n])).rows[0].id;

async function move(n) {
  let hasWorked = false;
  const result = await database.transact(async (db) => {
    hasWorked = true;
    await db.query(MOVE, [-n, n % 5]);
    await db.query(MOVE, [n, 5 + (n % 7)]);
    return insert(db, n);
  });
  if (hasWorked && n % process.env.CRASH_EVERY === 1) process.kill(process.pid, "SIGKILL");
  if (hasWorked && [3, 4].includes(n % 10)) throw new Error("the result is lost");
  return result;
}

const transfer = worker.workflow("Transfer", async (ctx, { n }) => {
  const entry = await ctx.run("move", () => move(n), { retries: 100, backoffMs: 50, backoffMaxMs: 1000 });
  return [entry, n % 2 ? [await ctx.signal("note"), await ctx.signal("note")] : []];
});

const notes = worker.workflow("Notes", async (ctx) => {
  const seen = [];
  for (let note; (note = await ctx.signal("note")) !== "end";) seen.push(note);
  return seen;
});

const cases = {
  plain: (key) => database.transact(insert, { key }),
  async exact() {
    const value = { at: new Date(5), large: 2n ** 70n };
    const result = await database.transact(async (db) => (await insert(db)) && value);
    if (currentCall().attempt === 1) throw new Error("the result is lost");
    return isDeepStrictEqual(result, value);
  },
  raises: () => database.transact(async (db) => assert.fail(`after ${await insert(db)}`)),
  unstorable: () => database.transact(async (db) => (await insert(db)) && { function() {} }),
  twice: async () => [await database.transact(insert), await database.transact(insert)],
  async "same key"() {
    for (const key of "xyx") await database.transact(insert, { key });
  },
  isolation: (isolation) =>
    database.transact(async (db) => (await db.query("SHOW transaction_isolation")).rows[0], { isolation }),
  commits: () => database.transact(async (db) => void (await insert(db), await db.query("COMMIT"))),
  "rolls back": () => database.transact(async (db) => void (await db.query("ROLLBACK"))),
};

worker.workflow("Case", (ctx, { name, key, step = "step" }) =>
  ctx.run(step, () => cases[name](key), { retries: 1, backoffMs: 50 }),
);

worker.workflow("Other", (ctx, { key }) => ctx.run("step", () => database.transact(insert, { key })));

async function inTransaction(end, write, middleware) {
  const db = await pool.connect();
  await db.query("BEGIN");
  await write(new Outbox(db, { codec, middleware }));
  await db.query(end);
  db.release();
}

const hidden = worker.workflow("Private", (ctx, { text }) => ctx.run("keep", () => database.transact(() => text)));

const commands = {
  private: (count) =>
    inTransaction("COMMIT", (outbox) =>
      outbox.start(hidden, { text: "secret".repeat(count) }, { key: `private-${count}` }),
    ),
  traced() {
    const client = ({ headers }, proceed) => (
      (headers.traceparent = `00-${"1".repeat(32)}-${"2".repeat(16)}-01`),
      proceed()
    );
    return inTransaction("COMMIT", (outbox) => outbox.start(notes, {}, { key: "notes-traced" }), [{ client }]);
  },
  event: () => inTransaction("COMMIT", (outbox) => outbox.emit("note.written", "hello", { key: 7 })),
  tables: () => database.createTables(),
  worker: () => worker.run(),
  relay: () => database.relay(new Client()),
  stoppable() {
    const stop = new AbortController();
    process.stdin.on("end", () => stop.abort()).resume();
    return database.relay(new Client({ retryForMs: 3600000 }), { signal: stop.signal });
  },
  both: () => (commands.relay(), worker.run().then(() => process.exit())),
  prune: async (seconds) => console.log(String(await database.prune(new Client(), seconds * 1000))),
  async produce(first, end) {
    for (let n = first; n < end; n++) {
      await inTransaction("COMMIT", async (outbox) => {
        await outbox.start(transfer, { n }, n % 2 ? { key: `transfer-${n}` } : {});
        for (const note of n % 2 ? [0, 1] : []) await outbox.signal({ key: `transfer-${n}` }, "note", note);
      });
      await inTransaction("ROLLBACK", (outbox) => outbox.start(transfer, { n: -n }));
    }
  },
  notes: () =>
    inTransaction("COMMIT", async (outbox) => {
      assert.throws(() => new Outbox(pool), /not a pool/);
      await assert.rejects(outbox.signal(1, "note", 0, { idempotencyKey: "a" }), /takes no idempotencyKey/);
      await outbox.signalWithStart(
        notes,
        {},
        { key: "notes-é/1", signal: "note", value: "'%s $1", labels: { a: "b" } },
      );
      await outbox.signal({ key: "notes-é/1" }, "note", "end");
    }),
};
await commands[process.argv[2]](...process.argv.slice(3).map(Number));
