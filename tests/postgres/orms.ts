// Uses the outbox and transactional steps with Drizzle, Kysely and Prisma. Compiling it also checks their types.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { PrismaPg } from "@prisma/adapter-pg";
import { PrismaClient } from "@prisma/client";
import { Worker } from "clusterd";
import { Database, Outbox } from "clusterd/postgres";
import { startNode } from "clusterd/testing";
import { drizzle } from "drizzle-orm/node-postgres";
import { integer, pgTable } from "drizzle-orm/pg-core";
import { CamelCasePlugin, Kysely, ParseJSONResultsPlugin, PostgresDialect } from "kysely";
import pg from "pg";

const pool = new pg.Pool({ max: 1 });
const database = new Database(pool);
const ledger = pgTable("ledger", { n: integer() });
const plugins = [new CamelCasePlugin(), new ParseJSONResultsPlugin()];
const db = drizzle(pool);
const kysely = new Kysely<{ ledger: { n: number } }>({ dialect: new PostgresDialect({ pool }), plugins });
const prisma = new PrismaClient({ adapter: new PrismaPg(pool) });
const isolation = "serializable";
after(() => pool.end());

type Then = (outbox: Outbox) => Promise<object>;

/** Each inserts a row in a transactional step, and then calls `then` in the same transaction. */
const inserts = {
  Drizzle: (n: number, then: Then) =>
    database.transact(async (tx) => (await tx.insert(ledger).values({ n }), then(new Outbox(tx))), {
      orm: db,
      isolation,
    }),
  Kysely: (n: number, then: Then) =>
    database.transact(async (tx) => (await tx.insertInto("ledger").values({ n }).execute(), then(new Outbox(tx))), {
      orm: kysely,
      isolation,
    }),
  Prisma: (n: number, then: Then) =>
    database.transact(async (tx) => (await tx.ledger.create({ data: { n } }), then(new Outbox(tx))), {
      orm: prisma,
      isolation,
    }),
};

for (const [name, insert] of Object.entries(inserts)) {
  test(`${name} rolls back the first attempt, commits the second, and skips the third`, async (t) => {
    await pool.query("TRUNCATE ledger, clusterd_outbox");
    const [node, worker] = [await startNode(), new Worker()];
    t.after(node.stop);
    const pay = worker.task(
      "Pay",
      async (_: object, { attempt }) => {
        const result = await insert(attempt, async (outbox) => {
          await outbox.start("Mail", { attempt });
          assert.notEqual(attempt, 1);
          return { attempt };
        });
        assert.equal(attempt, 3);
        return result;
      },
      { retries: 2, backoffMs: 1 },
    );
    await node.serve(worker);
    assert.deepEqual(await node.client.run(pay, {}), { attempt: 2 });
    const { rows } = await pool.query("SELECT n, body FROM ledger, clusterd_outbox");
    assert.deepEqual(rows, [{ n: 2, body: '{"attempt":2}' }]);
  });
}

test("anything else is refused by name", async () => {
  for (const [name, orm] of Object.entries({ Drizzle: db, Kysely: kysely, Prisma: prisma })) {
    const message = new RegExp(`not the database object of ${name}`);
    assert.throws(() => new Outbox(orm as never), message);
    await assert.rejects(new Database(orm as never).createTables(), message);
  }
  assert.throws(() => new Outbox(new Map() as never), /not an instance of Map/);
});
