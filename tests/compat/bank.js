// The counterpart of bank.py.
import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import { Client, Worker } from "clusterd";
import { Database, Outbox } from "clusterd/postgres";
import pg from "pg";

const [ROLE, NAME] = process.argv.slice(2);
const DAY = new Date("2020-02-29");
const pool = new pg.Pool();
const database = new Database(pool);
const worker = new Worker();

const pay = worker.task("JsPay", async ({ name }) => {
  const [role, day] = await database.transact(async (db) => {
    await db.query("INSERT INTO payment VALUES ($1)", [name]);
    return [ROLE, DAY];
  });
  if (ROLE === "first") await setTimeout(3_600_000);
  assert.deepEqual(day, DAY);
  return role;
});

await database.createTables();
if (ROLE === "order") {
  const connection = await pool.connect();
  await new Outbox(connection).start(pay, { name: NAME }, { key: NAME });
  connection.release();
  await pool.end();
} else if (ROLE === "relay") {
  await database.relay(new Client());
} else {
  await worker.run();
}
