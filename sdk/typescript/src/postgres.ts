// Steps that commit once in your PostgreSQL database, and an outbox that starts workflows in your transactions. It uses
// a pool of `pg` without importing it. The Python SDK has the same tables and statements.
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { currentCall } from "./ambient.js";
import type { Attempt, Call } from "./calls.js";
import { Client } from "./client.js";
import { Coder, EXPOSED_LINK, type Codec } from "./coding.js";
import type { Arguments, Workflow } from "./definitions.js";
import { ApiError, ClusterdError, isAbsent, NonRetryableError } from "./errors.js";
import type { EventName, EventType, Sent, SignalName, SignalType } from "./message-types.js";
import type { Middleware } from "./middleware.js";
import { idempotency } from "./options.js";
import type { InstanceId, SignalWithStartOptions, StartOptions } from "./options.js";
import { beginIn, kindOf, queryableOf } from "./orms.js";
import type { Orm, OrmTransaction, Queryable, TransactionOf } from "./orms.js";
import { checkCall, checkMethods } from "./signatures.js";
import { clearTimeout, setTimeout, sleep } from "./timers.js";
import { interruption, type Request, type Transport } from "./transport.js";
import { decode, packExact, unpackExact } from "./values.js";

const POLL_MS = 100;
const RETRY_MS = 1000;
const STOP_MS = 2000;
const PRUNE_BATCH = 500;
const POLLS_PER_CHECK = 10;
const POLLS_PER_COUNT = 100;
const ISOLATIONS = ["read committed", "repeatable read", "serializable"] as const;
const REFUSALS = /^(invalid|type_mismatch|forbidden|not_found|(idempotency_)?conflict|already_exists|too_large)$/;

const LOCK_TABLES = `PERFORM pg_advisory_xact_lock(hashtext('clusterd_outbox'));`;
const addColumn = (name: string) => `IF NOT EXISTS (SELECT FROM pg_attribute
    WHERE attrelid = 'clusterd_outbox'::regclass AND attname = '${name}')
THEN ALTER TABLE clusterd_outbox ADD COLUMN ${name} text; END IF;`;
const JOB_COLUMN = addColumn("job");
const TABLES = `DO $$ BEGIN
${LOCK_TABLES}
CREATE TABLE IF NOT EXISTS clusterd_step (
    workflow text, step text, key text, result text, lineage text NOT NULL, instances text[] NOT NULL,
    updated_at timestamptz NOT NULL DEFAULT now(), PRIMARY KEY (workflow, step, key));
CREATE TABLE IF NOT EXISTS clusterd_outbox (
    id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    path text NOT NULL,
    body text NOT NULL, state text NOT NULL DEFAULT 'pending', error text, instance text,
    idempotency_key uuid NOT NULL DEFAULT gen_random_uuid(), marker text, receipt bigint,
    target text, horizon bigint, updated_at timestamptz NOT NULL DEFAULT now());
IF to_regclass('clusterd_outbox_open') IS NULL THEN
    CREATE INDEX clusterd_outbox_open ON clusterd_outbox (id) WHERE state IN ('pending', 'sending');
    CREATE INDEX clusterd_outbox_receipt ON clusterd_outbox (receipt) WHERE state = 'delivered';
    CREATE INDEX clusterd_outbox_target ON clusterd_outbox (target, id);
END IF;
IF NOT EXISTS (SELECT FROM pg_constraint
    WHERE conrelid = 'clusterd_outbox'::regclass AND conname = 'clusterd_outbox_route')
THEN ALTER TABLE clusterd_outbox DROP CONSTRAINT IF EXISTS clusterd_outbox_path_check,
    ADD CONSTRAINT clusterd_outbox_route
    CHECK (path ~ '^/v1/((workflows|instances)/[^/?]+/(start|signals/[^/?]+)|events/[^/?]+)([?]|$)');
END IF;
${JOB_COLUMN}
${addColumn("traceparent")}
END $$`;
// The commit must wait for the disk, and its warning about replication must reach the client.
const DURABLE = `set_config('client_min_messages', 'warning', true),
    set_config('synchronous_commit', replace(current_setting('synchronous_commit'), 'off', 'on'), true)`;
// It waits for an attempt that is in progress. It writes even if it finds a row, so that the commit waits for a standby.
// The result is empty if an attempt's function has committed by itself, and then must not run again.
const BEGIN_STEP = `INSERT INTO clusterd_step AS s (workflow, step, key, lineage, instances)
    VALUES ($1, $2, $3, $4, ARRAY[$5::text])
    ON CONFLICT (workflow, step, key) DO UPDATE SET lineage = excluded.lineage, instances = excluded.instances ||
    CASE WHEN s.lineage = excluded.lineage THEN array_remove(s.instances, excluded.instances[1]) END,
    updated_at = now(), result = coalesce(s.result, '') RETURNING result, pg_current_xact_id()::text`;
const END_STEP = `UPDATE clusterd_step SET result = $1 WHERE (workflow, step, key) = ($2, $3, $4)
    AND pg_current_xact_id()::text = $5 AND result IS DISTINCT FROM '' RETURNING ${DURABLE}`;
const CONFIRM_STEP = `UPDATE clusterd_step SET updated_at = now() WHERE (workflow, step, key) = ($1, $2, $3)
    RETURNING ${DURABLE}`;
const ADD_ROW = `INSERT INTO clusterd_outbox (path, body) VALUES ($1, $2)`;
// A table that release 0.10 has made lacks this column until `createTables` runs, so nothing else may depend on it.
const ADD_TRACED_ROW = `INSERT INTO clusterd_outbox (path, body, traceparent) VALUES ($1, $2, $3)`;
// Rows with an error are tried again in turn, and have their own limit, so that they cannot crowd out new rows.
const OPEN_ROWS = `WITH open AS NOT MATERIALIZED (SELECT * FROM clusterd_outbox WHERE state IN ('pending', 'sending'))
    (SELECT id, path FROM open WHERE error IS NULL ORDER BY id LIMIT 100) UNION ALL
    (SELECT id, path FROM open WHERE error IS NOT NULL AND updated_at < now() - interval '1s'
        ORDER BY updated_at, id LIMIT 100) ORDER BY id`;
// A row stays pending while an earlier one for the same instance is open.
const CLAIM_ROW = `UPDATE clusterd_outbox o SET marker = CASE state WHEN 'pending' THEN $1 ELSE marker END,
    target = t.target, updated_at = now(), (state, error) = (
        SELECT CASE count(*) WHEN 0 THEN 'sending' ELSE 'pending' END, coalesce('it waits for row ' || min(id), o.error)
        FROM clusterd_outbox WHERE o.state = 'pending' AND id < o.id AND target = t.target
        AND state IN ('pending', 'sending'))
    FROM (SELECT $2::text AS target) t WHERE id = $3 AND state IN ('pending', 'sending') RETURNING ${DURABLE}`;
// It frees the locks of a relay that is frozen.
const IDLE_LIMIT = `set_config('idle_in_transaction_session_timeout', '2min', true)`;
// The horizon of a row is the newest row for its instance that was sent when its own first attempt ended. That is
// the row itself, unless it committed late. Once a row beyond the horizon is sent, it cannot be sent again in order.
const NEWER_ROW = `SELECT max(id) FROM clusterd_outbox WHERE target = o.target AND id > coalesce(o.horizon, o.id)
    AND state IN ('sending', 'delivered', 'unknown')`;
const LOCK_ROW = `SELECT path, body, idempotency_key::text, marker, error, to_jsonb(o) ->> 'traceparent' AS traceparent,
    CASE WHEN horizon IS NOT NULL THEN (${NEWER_ROW}) END AS newer, ${IDLE_LIMIT}
    FROM clusterd_outbox o WHERE id = $1 AND state = 'sending' FOR UPDATE`;
const END_ROW = `UPDATE clusterd_outbox o SET state = $1, error = $2, instance = $3, updated_at = now(),
    horizon = coalesce(horizon, (${NEWER_ROW}), id) WHERE id = $4`;
const LOCK_RECEIPT = `SELECT pg_advisory_xact_lock(hashtext('clusterd_receipt')), ${IDLE_LIMIT}`;
const LOSE_ROWS = `UPDATE clusterd_outbox SET state = 'lost' WHERE state = 'delivered' AND receipt > $1 RETURNING id`;
const STAMP_ROWS = `UPDATE clusterd_outbox SET receipt = $1 WHERE id = ANY($2)`;
// The receipts of a worker job are negative, so that other relays on the same table leave them alone.
const LOSE_JOB_ROWS = `UPDATE clusterd_outbox SET state = 'lost' WHERE state = 'delivered' AND receipt < $1 AND job = $2
    RETURNING id`;
const STAMP_JOB_ROWS = `UPDATE clusterd_outbox SET receipt = $1, job = $2 WHERE id = ANY($3)`;
const UNDELIVERED = `SELECT count(*)::text AS count FROM clusterd_outbox
    WHERE state IN ('refused', 'lost', 'unknown') OR state IN ('pending', 'sending') AND error IS NOT NULL`;
const RESEND = `UPDATE clusterd_outbox SET state = 'pending' WHERE state = 'lost'`;
const LINEAGE = `SELECT value FROM meta WHERE key IN ('lineage_id', 'cluster_id') ORDER BY key DESC LIMIT 1`;
const GONE = `SELECT value FROM json_each(?1) WHERE CASE WHEN value LIKE 'key:%'
    THEN NOT EXISTS (SELECT 1 FROM pi_instance i WHERE i.key = substr(value, 5))
    ELSE NOT EXISTS (SELECT 1 FROM pi_instance i WHERE i.id = CAST(value AS INTEGER)) END`;

export type { Queryable };

/** A `PoolClient` of `pg`. */
export interface Connection extends Queryable {
  on(event: "notice" | "error", listener: (notice: object) => void): unknown;
  off(event: "notice" | "error", listener: (notice: object) => void): unknown;
  release(destroy?: boolean): void;
}

/** A `Pool` of `pg`. The second signature lets TypeScript infer the type of its connections. */
export interface Pool<C> {
  connect(): Promise<C>;
  connect(callback: never): void;
}

/** PostgreSQL has committed a transaction, but no standby has confirmed it, so a failover may lose it. */
export class UnknownOutcomeError extends ClusterdError {
  override name = "UnknownOutcomeError";

  constructor(message?: string, options?: { cause?: unknown }) {
    super(message, options);
    checkCall("new", "ClusterdError", arguments);
  }
}

type TransactOptions = { key?: string; isolation?: (typeof ISOLATIONS)[number] };
type Row = Record<string, string>;
type Delivery = [state: string, error: string | null, instance: string | null];

const usedKeys = new WeakMap<Call, Set<string>>();
const UNKNOWN: Delivery = ["unknown", "it may have been delivered, and the cluster no longer remembers", null];

async function rowsOf(connection: Queryable, text: string, ...values: unknown[]): Promise<Row[]> {
  return (await connection.query(text, values)).rows as Row[];
}

/**
 * Your database.
 * @example
 * const database = new Database(new pg.Pool());
 * worker.step("Pay", ({ id }) => database.transact(async (db) => void (await db.query(PAY, [id]))));
 */
export class Database<C extends Connection = Connection> {
  /** Closes the connection of a transaction that is in progress. Only a relay's own Database has it. */
  #interrupted?: AbortSignal;

  constructor(private readonly pool: Pool<C>) {
    checkCall("new", "Database", arguments);
  }

  /** It recognizes the warning about replication by its source, because the text may be translated. */
  async #transaction<T>(work: (connection: C) => Promise<T>): Promise<T> {
    if (typeof this.pool?.connect !== "function")
      throw new TypeError(
        `a Database needs a Pool of pg, not ${kindOf(this.pool)}; pass an ORM to transact() as \`orm\``,
      );
    const connection = await this.pool.connect();
    let warning: string | undefined;
    let isBroken = false;
    const note = ({ routine, message }: { routine?: string; message?: string }) => {
      if (routine === "SyncRepWaitForLSN") warning = message;
    };
    const fail = () => void (isBroken = true); // Without a listener, a lost connection would end the process.
    connection.on("notice", note);
    connection.on("error", fail);
    let isReleased = false;
    const close = () => connection.release((isReleased = true));
    this.#interrupted?.addEventListener("abort", close);
    try {
      this.#interrupted?.throwIfAborted();
      await connection.query("BEGIN");
      const result = await work(connection);
      await connection.query("COMMIT");
      if (warning === undefined) return result;
    } catch (error) {
      await connection.query("ROLLBACK").catch(fail);
      throw error;
    } finally {
      connection.off("notice", note);
      this.#interrupted?.removeEventListener("abort", close);
      if (!isReleased) connection.release(isBroken);
      connection.off("error", fail);
    }
    throw new UnknownOutcomeError(`no standby has confirmed the commit, so its outcome is unknown: ${warning}`);
  }

  /**
   * An ORM hides the warning about replication, so a second commit on the pool waits for a standby. A standby that has the
   * second commit also has the first.
   */
  async #ormTransaction<T>(orm: Orm, step: string[], work: (transaction: unknown) => Promise<T>): Promise<T> {
    const committed = beginIn(orm, work);
    if (!committed)
      throw new NonRetryableError(`orm must be the database object of Drizzle, Kysely or Prisma, not ${kindOf(orm)}`);
    const result = await committed;
    if ((await this.#execute(CONFIRM_STEP, ...step)).length > 0) return result;
    throw new UnknownOutcomeError(
      "the pool does not see the ORM's commit: a failover has lost it, or they use different databases",
    );
  }

  #execute(text: string, ...values: unknown[]): Promise<Row[]> {
    return this.#transaction((connection) => rowsOf(connection, text, ...values));
  }

  /** Creates the tables clusterd_step and clusterd_outbox, unless they exist. */
  async createTables(): Promise<void> {
    await this.#execute(TABLES);
  }

  /**
   * Inside a step, calls `work` in a transaction that also records its result. If an attempt has already committed, it
   * returns that result instead. An exception rolls everything back.
   * @param options With `key`, it commits once among the workflow's steps with this name and key. The default is
   * the step's idempotency key. The default `isolation` is that of the connection. With `orm`, a database object of
   * Drizzle, Kysely or Prisma for the same database, `work` gets a transaction of that ORM.
   * @throws UnknownOutcomeError, which should fail the attempt. The next one waits for a standby.
   */
  transact<T, O extends Orm | undefined = undefined>(
    work: (connection: O extends Orm ? TransactionOf<O> : C) => T | Promise<T>,
    options?: TransactOptions & { orm?: O },
  ): Promise<T>;
  async transact<T>(
    work: (connection: never) => T | Promise<T>,
    options: TransactOptions & { orm?: Orm } = {},
  ): Promise<T> {
    const { isolation, orm } = options;
    let { key } = options;
    const call = currentCall() as Attempt;
    if (key !== undefined && (typeof key !== "string" || key === ""))
      throw new NonRetryableError("the key of a transaction must be a string, and cannot be empty");
    if (isolation !== undefined && !ISOLATIONS.includes(isolation))
      throw new NonRetryableError(`the isolation of a transaction must be one of ${ISOLATIONS.join(", ")}`);
    const used = usedKeys.get(call) ?? new Set();
    if (used.has((key ??= call.idempotencyKey)))
      throw new NonRetryableError("a step can have one transaction without a key, and one for each key");
    // The name of a declared step is unique in the cluster, and that of a run only in its workflow.
    const name = [call.run?.execution.workflow ?? "", call.process, key];
    usedKeys.set(call, used.add(key));
    try {
      const record = async (transaction: unknown) => {
        const connection = queryableOf(transaction)!;
        if (isolation) await connection.query(`SET TRANSACTION ISOLATION LEVEL ${isolation}`);
        const [row] = await rowsOf(connection, BEGIN_STEP, ...name, call.origin.lineage ?? "", `${call.instance}`);
        const coder = call.coder ?? new Coder();
        const result = row!.result ?? coder.wrapText(packExact(await work(transaction as never), "the result"));
        if ((await rowsOf(connection, END_STEP, result, ...name, row!.pg_current_xact_id)).length === 0)
          throw new NonRetryableError("the function has ended its transaction; it must not commit or roll back");
        return unpackExact(await coder.unwrap(decode(result))) as T;
      };
      return await (orm === undefined ? this.#transaction(record) : this.#ormTransaction(orm, name, record));
    } catch (error) {
      used.delete(key); // The step may try again.
      throw error;
    }
  }

  /**
   * Delivers the rows of the outbox in order, until `signal` is aborted. It logs other failures, and tries again.
   * @throws ApiError if the client's token is invalid, or may not write keys under outbox/.
   */
  async relay(client: Client, { signal }: { signal?: AbortSignal } = {}): Promise<void> {
    // An interrupted row stays `sending`, as after a crash, and may become `unknown`. The delay avoids that while the
    // cluster responds.
    const requests = new AbortController();
    let timer: NodeJS.Timeout | undefined;
    const stop = () => (timer = setTimeout(() => requests.abort(), STOP_MS));
    signal?.addEventListener("abort", stop);
    const own = new Database(this.pool);
    own.#interrupted = requests.signal;
    try {
      // A wait for the pool cannot be interrupted, so it is left behind.
      await Promise.race([own.#relay(interruptible(client, requests.signal), signal), once(requests.signal, "abort")]);
    } finally {
      signal?.removeEventListener("abort", stop);
      clearTimeout(timer);
    }
  }

  async #relay(client: RelayClient, signal?: AbortSignal): Promise<void> {
    let hasColumn = false;
    let mustCount = true;
    for (let turn = 0; !signal?.aborted; turn++) {
      try {
        if (!hasColumn) await announce(client);
        if (!hasColumn && jobOf(client)) await this.#execute(`DO $$ BEGIN ${LOCK_TABLES} ${JOB_COLUMN} END $$`);
        hasColumn = true;
        if (turn % POLLS_PER_CHECK === 0) await this.#checkReceipts(client, []);
        if (mustCount || turn % POLLS_PER_COUNT === 0) await this.#reportUndelivered(client, mustCount);
        mustCount = false;
        if (!(await this.#deliver(client, signal))) await sleep(POLL_MS);
      } catch (error) {
        mustCount = true;
        if (error instanceof ApiError && [401, 403].includes(error.status)) throw error;
        if (signal?.aborted) return;
        console.error(`warning: the outbox relay has failed, and will try again: ${String(error)}`);
        await sleep(RETRY_MS);
      }
    }
  }

  /**
   * Keeps the number of refused, lost and unknown rows in a key, which the cluster lists as a problem. Counting reads the whole
   * table, so it is skipped while no such row is known.
   */
  async #reportUndelivered(client: RelayClient, mayBeNew: boolean): Promise<void> {
    const [database] = await this.#execute("SELECT current_database()::text AS name");
    const key = ownKey(client, `undelivered/${database!.name}`);
    const entry = await client.get(key);
    if (!entry && !mayBeNew) return;
    const count = (await this.#execute(UNDELIVERED))[0]!.count!;
    if (count !== "0") await client.put(key, count);
    else if (entry) await client.delete(key);
  }

  /**
   * Sets aside the rows that a restore has lost, and then gives these rows a new receipt. A receipt is a version of the
   * key outbox/receipt, or of a job's own. Only a restore takes a key back to an earlier version.
   */
  async #checkReceipts(client: RelayClient, rows: Row[]): Promise<void> {
    const hasLost = await this.#transaction(async (connection) => {
      await connection.query(LOCK_RECEIPT);
      const [job, key] = [jobOf(client), ownKey(client, "receipt")];
      const versionOf = async (key: string) => (await client.get(key))?.version ?? 0;
      const ifVersion = await versionOf(key);
      let { length } = await rowsOf(connection, LOSE_ROWS, job ? await versionOf("outbox/receipt") : ifVersion);
      if (job) length += (await rowsOf(connection, LOSE_JOB_ROWS, -ifVersion, job)).length;
      const lost = `the cluster has been restored to a time before ${length} rows of clusterd_outbox were delivered`;
      const risk = "Their workflows will run again, and a transact without a key will commit again.";
      if (length > 0) console.error(`${lost}.\n${risk} To send them again:\n    ${RESEND}`);
      const ids = rows.map(({ id }) => id);
      if (ids.length === 0) return length > 0;
      const receipt = await client.put(key, "", { ifVersion });
      if (job) await rowsOf(connection, STAMP_JOB_ROWS, -receipt, job, ids);
      else await rowsOf(connection, STAMP_ROWS, receipt, ids);
      return length > 0;
    });
    if (hasLost) await this.#reportUndelivered(client, true);
  }

  /** Returns false if no row of the outbox is due. Relays take turns at each row, which keeps the order. */
  async #deliver(client: RelayClient, signal?: AbortSignal): Promise<boolean> {
    const open = await this.#execute(OPEN_ROWS);
    if (open.length === 0) return false;
    await this.#checkReceipts(client, open); // The cluster may be lost before the second one.
    const marker = await markerOf(client, randomUUID());
    let isUndelivered = false;
    for (const { id, path } of open) {
      if (signal?.aborted) break;
      await this.#execute(CLAIM_ROW, marker, targetOf(path!), id);
      const hasNewError = await this.#transaction(async (connection) => {
        const [row] = await rowsOf(connection, LOCK_ROW, id);
        if (!row) return undefined;
        const isRemembered =
          row.marker === marker || row.marker === (await markerOf(client, row.marker!.split(" ")[0]!));
        const isSafe = isRemembered || (await hasStarted(client, row.path!));
        const overtaken: Delivery = ["refused", `the later row ${row.newer} for its instance has been sent`, null];
        const [state, error, instance] = row.newer ? overtaken : isSafe ? await send(client, row) : UNKNOWN;
        const isNews = error && (state !== "pending" || error !== row.error);
        if (isNews) console.error(`row ${id} of clusterd_outbox is ${state}: ${error}`);
        await connection.query(END_ROW, [state, error, instance, id]);
        return isNews;
      });
      isUndelivered ||= Boolean(hasNewError);
    }
    if (isUndelivered) await this.#reportUndelivered(client, true);
    await this.#checkReceipts(client, open);
    return true;
  }

  /**
   * Deletes the results and the delivered rows that are older than `ageMs` and whose instances are gone. The client needs
   * the role `read`, because an instance outside a scope looks as if it were gone.
   * @returns The number of deleted rows.
   */
  async prune(client: Client, ageMs: number): Promise<number> {
    const [lineage] = await client.sql<Row>(LINEAGE);
    let count = 0;
    for (const [rows, value, users] of [
      ["step WHERE lineage", lineage!.value, "unnest(instances)"],
      ["outbox WHERE state", "delivered", "unnest(ARRAY[instance])"],
    ]) {
      const old = `FROM clusterd_${rows} = $1 AND updated_at < now() - $2::interval`;
      const given = [value, `${ageMs} ms`];
      const found = (await this.#execute(`SELECT DISTINCT ${users} AS id ${old}`, ...given)).map((row) => row.id);
      const gone: unknown[] = [];
      for (let at = 0; at < found.length; at += PRUNE_BATCH)
        for (const row of await client.sql(GONE, JSON.stringify(found.slice(at, at + PRUNE_BATCH))))
          gone.push(row.value);
      const remaining = `SELECT FROM ${users} i WHERE (i IN (SELECT unnest($3::text[]))) IS NOT TRUE`;
      const remove = `DELETE ${old} AND NOT EXISTS (${remaining}) RETURNING 1`;
      count += Number((await this.#execute(`WITH d AS (${remove}) SELECT count(*) FROM d`, ...given, gone))[0]!.count);
    }
    return count;
  }
}

type RelayClient = Pick<Client, "get" | "put" | "delete" | "instance"> & {
  transport: Pick<Transport, "write" | "uses">;
};

/** It wraps single calls, because the pool's connections would carry a wider context into the program's callbacks. */
function interruptible(client: Client, signal: AbortSignal): RelayClient {
  const run = <T>(call: () => T) => interruption.run(signal, call);
  return {
    get: (key) => run(() => client.get(key)),
    put: (...given) => run(() => client.put(...given)),
    delete: (...given) => run(() => client.delete(...given)),
    instance: (id) => run(() => client.instance(id)),
    transport: {
      write: (request) => run(() => client.transport.write(request)),
      uses: (token) => client.transport.uses(token),
    },
  };
}

/**
 * Writes to the cluster with an idempotency key, and returns that key with the response. The cluster forgets idempotency
 * keys oldest first, and keeps those of each token or job apart. So while a repeat gives the same marker, the cluster also
 * remembers every row that has been sent since, and it is safe to send one again.
 */
async function markerOf(client: RelayClient, key: string): Promise<string> {
  const request = {
    method: "PUT",
    path: `/v1/kv/${encodeURI(ownKey(client, "relay"))}`,
    body: "",
    headers: idempotency(key),
  };
  return `${key} ${(await client.transport.write<{ version: number }>(request)).version}`;
}

/** Returns the worker job whose token the client has. */
function jobOf(client: RelayClient): string | undefined {
  const { CLUSTERD_BUILD, CLUSTERD_TOKEN, CLUSTERD_JOB_NAME } = process.env;
  return CLUSTERD_BUILD && client.transport.uses(CLUSTERD_TOKEN) ? CLUSTERD_JOB_NAME : undefined;
}

function ownKey(client: RelayClient, name: string): string {
  return jobOf(client) ? `clusterd/jobs/${jobOf(client)}/outbox/${name}` : `outbox/${name}`;
}

/** Tells the cluster that this build of a worker job relays, so that it always keeps a task. */
async function announce(client: RelayClient): Promise<void> {
  if (!process.env.CLUSTERD_BUILD) return;
  const own = jobOf(client) ? client : new Client();
  await own.put(ownKey(own, `builds/${process.env.CLUSTERD_BUILD}`), "");
}

/** The instance that a row names: its id, or "key:" and its key. */
function targetOf(path: string): string | null {
  const [route, text] = path.split("?");
  if (path.startsWith("/v1/events/")) return `event:${decodeURIComponent(route!.split("/")[3]!)}`;
  if (path.startsWith("/v1/instances/")) return decodeURIComponent(route!.split("/")[3]!);
  const key = new URLSearchParams(text).get("key");
  return key ? `key:${key}` : null;
}

/** Whether this is a start that has no effect, because an instance has its key. */
async function hasStarted(client: RelayClient, path: string): Promise<boolean> {
  const [route, text] = path.split("?");
  const query = new URLSearchParams(text);
  const key = query.get("key");
  if (route!.split("/")[4] !== "start" || !key || query.has("reuse_key") || query.has("debounce")) return false;
  return client.instance({ key }).then(Boolean, (error: unknown) => {
    if (isAbsent(error)) return false;
    throw error;
  });
}

async function send(client: RelayClient, { path = "", body, idempotency_key, traceparent }: Row): Promise<Delivery> {
  try {
    const headers = { ...idempotency(idempotency_key), ...(traceparent && { traceparent }) };
    const request = { method: "POST", path, body, headers, isWrapped: true };
    const { id, warning } = await client.transport.write<{ id?: number; warning?: string }>(request);
    if (warning) console.error(`warning: ${warning}`);
    return ["delivered", null, String(id ?? targetOf(path))];
  } catch (error) {
    if (error instanceof RangeError && error.message === EXPOSED_LINK) return ["refused", EXPOSED_LINK, null];
    if (!(error instanceof ApiError && REFUSALS.test(error.code))) throw error;
    // An operator can widen the token, or deploy the workflow that a start needs.
    const isEarly = path.startsWith("/v1/workflows/") && ["not_found", "type_mismatch"].includes(error.code);
    const isMisrouted = error.code === "not_found" && !isAbsent(error);
    return [isEarly || isMisrouted || error.code === "forbidden" ? "pending" : "refused", error.message, null];
  }
}

/**
 * Starts and signals workflows if your transaction commits. `Database.relay` then delivers the requests. The methods
 * take the arguments of those of Client. Give an instance a `key` to find it later.
 */
export class Outbox {
  readonly #recorder: Client; // It never connects.

  /**
   * @param transaction A transaction of Drizzle, Kysely or Prisma, or the connection of `pg` on which one has begun.
   * @param options `codec` encrypts the values in the row, so that the relay needs no key. `middleware` is as for a
   * Client, and the row keeps the trace context that it sets.
   */
  constructor(
    transaction: Queryable | OrmTransaction,
    options: { codec?: Codec; middleware?: readonly Middleware[] } = {},
  ) {
    checkCall("new", "Outbox", arguments);
    this.#recorder = new Client({ urls: "outbox.invalid", token: "none", middleware: options.middleware });
    const coder = new Coder(options.codec); // The relay stores large values.
    const connection = queryableOf(transaction);
    if (!connection)
      throw new TypeError(
        `an Outbox needs a transaction of pg, Drizzle, Kysely or Prisma, not ${kindOf(transaction)}; ` +
          "for another library, pass an object whose query(text, values) runs a statement in your transaction",
      );
    if ("idleCount" in connection) throw new TypeError("an Outbox needs the connection of a transaction, not a pool");
    this.#recorder.transport.write = async <T>({ path, body, headers = {} }: Request) => {
      const other = Object.keys(headers).find((name) => name !== "traceparent" && name !== "tracestate");
      if (other === "idempotency-key")
        throw new TypeError("the outbox takes no idempotencyKey, because each row has its own");
      if (other)
        throw new TypeError(`the outbox stores only a trace context, but a middleware has set the header ${other}`);
      if (coder.changes(body as string)) body = await coder.sealRequest(path, body as string);
      if (headers.traceparent) await connection.query(ADD_TRACED_ROW, [path, body, headers.traceparent]);
      else await connection.query(ADD_ROW, [path, body]);
      return {} as T;
    };
  }

  start<Args>(workflow: Workflow<Args>, ...rest: Arguments<Args, StartOptions>): Promise<void>;
  start(workflow: string, args?: object, options?: StartOptions): Promise<void>;
  async start(workflow: string | Workflow<never>, args?: unknown, options?: StartOptions): Promise<void> {
    await this.#recorder.start(workflow as string, args as object, options);
  }

  signal<Value>(
    instance: InstanceId,
    signal: SignalType<Value>,
    ...rest: Sent<Value, { key?: unknown }>
  ): Promise<void>;
  signal(instance: InstanceId, name: string, value?: unknown, options?: { key?: unknown }): Promise<void>;
  signal(instance: InstanceId, name: SignalName, value?: unknown, options?: { key?: unknown }): Promise<void> {
    return this.#recorder.signal(instance, name as string, value, options);
  }

  emit<Value>(event: EventType<Value>, ...rest: Sent<Value, { key?: unknown }>): Promise<void>;
  emit(name: string, value?: unknown, options?: { key?: unknown }): Promise<void>;
  async emit(name: EventName, value?: unknown, options?: { key?: unknown }): Promise<void> {
    await this.#recorder.emit(name as string, value, options);
  }

  async signalWithStart<Args = object, Value = unknown>(
    workflow: Workflow<Args> | string,
    args: NoInfer<Args>,
    options: Omit<SignalWithStartOptions<Value>, "idempotencyKey">,
  ): Promise<void> {
    await this.#recorder.signalWithStart(workflow as string, args as object, options);
  }
}

checkMethods("database", Database.prototype);
checkMethods("outbox", Outbox.prototype);
