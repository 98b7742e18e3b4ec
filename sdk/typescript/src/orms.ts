// Lets postgres.ts run its statements in the transactions of Drizzle, Kysely and Prisma. It recognizes their objects by
// their methods, so that none of these packages is a dependency.

/** A `Client` or `PoolClient` of `pg`. */
export interface Queryable {
  query(text: string, values?: unknown[]): Promise<{ rows: unknown[] }>;
}

/** A database object of Drizzle or Kysely, or a `PrismaClient`. */
export type Orm = { transaction: unknown } | { $transaction: unknown };

/** What Drizzle, Kysely or Prisma passes to the function of a transaction. */
export type OrmTransaction = { rollback(): never } | { isTransaction: boolean } | { $queryRawUnsafe: unknown };

/** The type of the transactions of an ORM. */
export type TransactionOf<O> = O extends { $transaction: unknown }
  ? Omit<O, "$connect" | "$disconnect" | "$on" | "$use" | "$extends">
  : O extends { transaction(): { execute(work: (transaction: infer T) => never): unknown } }
    ? T
    : O extends { transaction(work: (transaction: infer T) => never): unknown }
      ? T
      : never;

// eslint-disable-next-line @typescript-eslint/no-explicit-any -- The types of the ORMs are not a dependency.
type Foreign = Record<string, any>;

interface Adapter {
  name: string;
  matches(object: Foreign): boolean;
  isTransaction(object: Foreign): boolean;
  begin<T>(orm: Foreign, work: (transaction: unknown) => Promise<T>): Promise<T>;
  rows(transaction: Foreign, sql: string, values: unknown[]): Promise<unknown[]>;
}

const ADAPTERS: Adapter[] = [
  {
    name: "Prisma",
    matches: (object) => typeof object.$queryRawUnsafe === "function",
    isTransaction: (object) => object.$connect === undefined,
    begin: (orm, work) => orm.$transaction(work),
    rows: (transaction, sql, values) => transaction.$queryRawUnsafe(sql, ...values),
  },
  {
    name: "Kysely",
    matches: (object) => typeof object.withoutPlugins === "function",
    isTransaction: (object) => object.isTransaction,
    begin: (orm, work) => orm.transaction().execute(work),
    async rows(transaction, sql, parameters) {
      const query = { kind: "RawNode", sqlFragments: [sql], parameters: [] };
      const compiled = { sql, parameters, query, queryId: { queryId: "clusterd" } };
      // A plugin could rename the columns, or parse the recorded result.
      return (await transaction.withoutPlugins().executeQuery(compiled)).rows;
    },
  },
  {
    name: "Drizzle",
    matches: (object) => typeof object._?.session?.prepareQuery === "function",
    isTransaction: (object) => typeof object.rollback === "function",
    begin: (orm, work) => orm.transaction(work),
    async rows(transaction, sql, params) {
      const result = await transaction._.session.prepareQuery({ sql, params }).execute();
      return result.rows ?? result; // The driver Postgres.js returns the rows themselves.
    },
  },
];

function adapterOf(object: unknown): Adapter | undefined {
  return ADAPTERS.find((adapter) => adapter.matches(Object(object)));
}

/** Says for an error message what the program has passed, without its content, which may include a password. */
export function kindOf(object: unknown): string {
  const [adapter, members] = [adapterOf(object), Object(object) as Foreign];
  if (adapter) return `${adapter.isTransaction(members) ? "a transaction" : "the database object"} of ${adapter.name}`;
  if (object === undefined || object === null) return String(object);
  return typeof object === "object" ? `an instance of ${members.constructor?.name || "Object"}` : `a ${typeof object}`;
}

/** Returns undefined unless this is a connection, or a transaction of an ORM. */
export function queryableOf(transaction: unknown): Queryable | undefined {
  const members = Object(transaction) as Foreign;
  if (typeof members.query === "function") return transaction as Queryable;
  const adapter = adapterOf(members);
  if (!adapter?.isTransaction(members)) return undefined;
  return { query: async (sql, values = []) => ({ rows: await adapter.rows(members, sql, values) }) };
}

/** Calls `work` in a new transaction. Returns undefined unless `orm` is the database object of an ORM. */
export function beginIn<T>(orm: unknown, work: (transaction: unknown) => Promise<T>): Promise<T> | undefined {
  const adapter = adapterOf(orm);
  return adapter && !adapter.isTransaction(orm as Foreign) ? adapter.begin(orm as Foreign, work) : undefined;
}
