// The client for the HTTP API of the node that served the page, and the browser's login session.
import { parseExcept } from "./json.js";
import { sha256 as hashOf } from "./sha256.js";

/** @typedef {Record<string, any>} Row */
/** @typedef {Record<string, string | number | boolean | null | undefined | typeof EMPTY>} Query */

/** The value of a query parameter that is sent although it is empty. */
export const EMPTY = Symbol("empty");

const TOKEN_KEY = "clusterd.token";
const ROLE_KEY = "clusterd.role";
const NAMESPACE_KEY = "clusterd.namespace";
const WRITE_ATTEMPTS = 4;
const UPLOAD_PART_SIZE = 8 << 20;
const LOGOUT_TIMEOUT_MS = 15_000;
const READ_TIMEOUT_MS = 20_000;
/** A browser opens six connections to a host. Reads that wait for a leader must leave some for the status and for writes. */
const READS_MAX = 4;

/** Emits "logout" when the browser has dropped its token. The `detail` is a message for the login page, if there is one. */
export const session = new EventTarget();

let clockOffset = 0;
let localReads = false;
/** Aborted when the leader is lost, so that reads that wait for one start again on the node's own copy. */
let leaderLost = new AbortController();
let activeReads = 0;
/** @type {(() => void)[]} */
const queuedReads = [];
/** @type {Map<string, string> | null} See `withKeys`. */
let unsettledKeys = null;

export class ApiError extends Error {
  /** @param {number} status The HTTP status, or 0 if the node did not respond. @param {string} message */
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

/** Whether the same request can succeed later. 502 and 504 come from a proxy. @param {unknown} error */
export const isTransient = (error) => error instanceof ApiError && [0, 429, 502, 503, 504].includes(error.status);

/** @param {unknown} error */
export const messageOf = (error) => (error instanceof Error ? error.message : String(error));

/** The time on the node's clock. */
export const now = () => Date.now() + clockOffset;

/** Without a leader, only the node's own copy of the catalog can be read. @param {boolean} local */
export function readLocally(local) {
  if (local && !localReads) {
    leaderLost.abort();
    leaderLost = new AbortController();
  }
  localReads = local;
}

export const hasLeader = () => !localReads;

/** The query parameter for reads of the catalog. */
export const consistency = () => ({ consistency: localReads ? "local" : null });

export const isLoggedIn = () => localStorage.getItem(TOKEN_KEY) !== null;

/** Whether the role of the login permits changes. The node decides; this only spares the user a refusal. */
export const canChange = () => !["view", "read", "work"].includes(localStorage.getItem(ROLE_KEY) ?? "");

/** The role `view` sees names and states, but no values, sources or logs. */
export const seesValues = () => localStorage.getItem(ROLE_KEY) !== "view";

/** Whether the login can use the pages whose path begins with this word. @param {string} section */
export const canOpen = (section) =>
  seesValues() || ["", "workflows", "jobs", "workload", "charts", "sql"].includes(section);

export const isAdmin = () => localStorage.getItem(ROLE_KEY) === "admin";

/** The namespace of this tab, or "" for the stored names of all that the login may see. */
export const namespace = () => sessionStorage.getItem(NAMESPACE_KEY) ?? "";

/** Ids in the address may belong to the previous one, so the page starts again. @param {string} name */
export function chooseNamespace(name) {
  sessionStorage.setItem(NAMESPACE_KEY, name);
  location.hash = "";
  location.reload();
}

/** The namespaces besides `default`. @returns {Promise<string[]>} */
export async function listNamespaces() {
  const body = JSON.stringify({ sql: "SELECT name FROM namespace" });
  const { rows } = await read("POST", "sql", consistency(), body);
  return rows.map((/** @type {string[]} */ [name]) => name);
}

/** @param {string} [message] */
function forgetLogin(message) {
  sessionStorage.removeItem(NAMESPACE_KEY);
  localStorage.removeItem(ROLE_KEY);
  localStorage.removeItem(TOKEN_KEY);
  session.dispatchEvent(new CustomEvent("logout", { detail: message }));
}

/** Ends the login on all nodes. The browser drops its token even if that fails, and the login page then says so. */
export async function logOut() {
  const problem = await send("POST", "logout", {}, { signal: AbortSignal.timeout(LOGOUT_TIMEOUT_MS) })
    .then((response) => readJson(response))
    .then(
      ({ unconfirmed }) =>
        unconfirmed.length > 0 && `These nodes have not confirmed it yet: ${unconfirmed.join(", ")}.`,
      (error) => error.status !== 401 && messageOf(error),
    );
  forgetLogin(problem ? `This browser is logged out, but a copy of its token may still work. ${problem}` : undefined);
}

/** Only the node that issued a code knows it, and a load balancer may choose another. @param {string} code */
async function sendCode(code) {
  for (let attempt = 1; ; attempt++) {
    try {
      return await send("POST", "login", {}, { body: JSON.stringify({ code }) });
    } catch (error) {
      if (!(error instanceof ApiError && error.status === 421) || attempt === 64) throw error;
    }
  }
}

/** Exchanges a single-use code for a token. @param {string} code */
export async function logIn(code) {
  const response = await sendCode(code);
  const { token, role } = await response.json();
  localStorage.setItem(ROLE_KEY, role);
  localStorage.setItem(TOKEN_KEY, token);
}

/** Formats a query string, leaving out empty values. @param {Query} query */
export function queryString(query) {
  const pairs = Object.entries(query)
    .filter(([, value]) => value !== null && value !== undefined && value !== "")
    .map(([name, value]) => `${encodeURIComponent(name)}=${value === EMPTY ? "" : encodeURIComponent(String(value))}`);
  return pairs.length > 0 ? `?${pairs.join("&")}` : "";
}

/** A template tag that percent-encodes its values. @param {TemplateStringsArray} texts @param {unknown[]} values */
export const path = (texts, ...values) => String.raw(texts, ...values.map((v) => encodeURIComponent(String(v))));

/**
 * Keeps integers beyond 2^53 exact, for JSON.stringify to print again, in browsers that support it.
 * @param {string} _ @param {unknown} value @param {{source?: string}} [context]
 */
function keepLargeIntegers(_, value, context) {
  const inexact = typeof value === "number" && Math.abs(value) > Number.MAX_SAFE_INTEGER;
  return inexact && context?.source ? /** @type {any} */ (JSON).rawJSON(context.source) : value;
}

/**
 * Moves the values that the browser or a proxy could change from the path to `segment` parameters.
 * @param {string} route @param {string} query
 */
function protectPath(route, query) {
  const moves = (/** @type {string} */ segment) => /%2F|^(\.\.?|-)$/.test(segment);
  const segments = route.split("/");
  const parameters = segments.filter(moves).map((segment) => `segment=${segment}`);
  if (parameters.length === 0) return route + query;
  if (query !== "") parameters.push(query.slice(1));
  return `${segments.map((segment) => (moves(segment) ? "-" : segment)).join("/")}?${parameters.join("&")}`;
}

/** @param {string} method @param {string} route @param {Query} query @param {RequestInit} options */
async function send(method, route, query, options) {
  const token = route === "login" ? null : localStorage.getItem(TOKEN_KEY);
  const headers = new Headers(options.headers);
  if (token !== null) headers.set("Authorization", `Bearer ${token}`);
  const url = `..${namespace() && `/ns/${namespace()}`}/v1/${protectPath(route, queryString(query))}`;
  const response = await fetch(url, { ...options, method, headers, cache: "no-store" }).catch((error) => {
    throw new ApiError(
      0,
      error.name === "TimeoutError" ? "The node did not respond in time." : "The node does not respond.",
    );
  });
  // The Date header has whole seconds, so it only corrects a clock that is clearly wrong.
  const offset = Date.parse(response.headers.get("Date") ?? "") + 500 - Date.now();
  if (Math.abs(offset - clockOffset) > 5000) clockOffset = offset;
  if (response.ok) return response;
  if (response.status === 401 && token !== null && token === localStorage.getItem(TOKEN_KEY))
    forgetLogin("Your login has expired or has been ended.");
  const problem = await response.json().catch(() => ({}));
  throw new ApiError(response.status, problem.detail ?? `${response.status} ${response.statusText}`);
}

/** @returns {never} */
export function interrupt() {
  throw new ApiError(0, "The connection to the node was interrupted.");
}

/** @param {Response} response @param {string[]} [exact] Members that stay JSON text. @returns {Promise<any>} */
async function readJson(response, exact) {
  const text = await response.text().catch(interrupt);
  if (exact) return parseExcept(text, exact);
  return /\d{16}/.test(text) ? JSON.parse(text, keepLargeIntegers) : JSON.parse(text);
}

/**
 * @param {string} method @param {string} route
 * @param {Query} query If it has `consistency`, that is kept current.
 * @param {string} [body] @param {string[]} [exact]
 */
async function read(method, route, query, body, exact) {
  if (activeReads < READS_MAX) activeReads++;
  else await new Promise((resolve) => queuedReads.push(() => resolve(null)));
  try {
    for (;;) {
      const interrupted = leaderLost.signal;
      const signal = AbortSignal.any([interrupted, AbortSignal.timeout(READ_TIMEOUT_MS)]);
      const current = "consistency" in query ? { ...query, ...consistency() } : query;
      try {
        return await readJson(await send(method, route, current, { body, signal }), exact);
      } catch (error) {
        if (!interrupted.aborted) throw error;
        if (!("consistency" in query)) throw new ApiError(503, "This node has lost its leader.");
      }
    }
  } finally {
    const next = queuedReads.shift();
    if (next) next();
    else activeReads--;
  }
}

/** @param {string} route Relative to /v1/. @param {Query} [query] */
export const get = (route, query = {}) => read("GET", route, query);

/**
 * Reads one object of the catalog.
 * @param {string} missing The message if there is none. @param {string} route @param {Query} [query]
 * @param {string[]} [exact] Members to return as JSON text. @returns {Promise<Row>}
 */
export const getRow = (missing, route, query = {}, exact) =>
  read("GET", route, { ...query, ...consistency() }, undefined, exact).catch((error) => {
    throw error instanceof ApiError && error.status === 404 ? new ApiError(404, missing) : error;
  });

/**
 * Reads one page of a list in the catalog.
 * @param {string} route @param {Query} [query] @param {string[]} [exact] Members to return as JSON text.
 * @returns {Promise<{items: Row[], next: unknown, more?: boolean}>}
 */
export const getPage = (route, query = {}, exact) =>
  read("GET", route, { ...query, ...consistency() }, undefined, exact);

/** Gives undefined if the node refuses the request, for data that a page can do without. @template T @param {Promise<T>} request */
export const optional = (request) =>
  request.catch((error) => {
    if (!(error instanceof ApiError) || isTransient(error)) throw error;
    return undefined;
  });

/** The status of the node. It never waits for a leader, or for other reads. */
export async function getStatus() {
  return readJson(await send("GET", "status", {}, { signal: AbortSignal.timeout(READ_TIMEOUT_MS) }));
}

/** Returns the items of all pages of a list. @param {string} route @param {Query} [query] @returns {Promise<Row[]>} */
export async function getAll(route, query = {}) {
  const items = [];
  let after = null;
  do {
    const page = await get(route, { ...query, after });
    items.push(...page.items);
    after = page.next;
  } while (after !== null);
  return items;
}

export const newKey = () => `ui-${crypto.getRandomValues(new Uint32Array(4)).join("-")}`;

/**
 * Runs a form's submission. While the outcome of one of its changes is unknown, `keys` has that change's idempotency key,
 * so that submitting the same content again repeats the change instead of making a second one.
 * @param {Map<string, string>} keys @param {() => Promise<unknown>} submit
 */
export async function withKeys(keys, submit) {
  unsettledKeys = keys;
  try {
    await submit();
  } finally {
    if (unsettledKeys === keys) unsettledKeys = null;
  }
}

/**
 * Makes a change. If the outcome is unknown, as during a leader change, the request is repeated with the same
 * idempotency key, so it takes effect once.
 * @param {string} method @param {string} route @param {string} body @param {Query} query @param {string} [key]
 * @param {string[]} [exact]
 */
async function change(method, route, body, query, key, exact) {
  const [keys, content] = [unsettledKeys, JSON.stringify([method, route, queryString(query), body])];
  const headers = { "Idempotency-Key": key ?? keys?.get(content) ?? newKey() };
  keys?.delete(content);
  for (let attempt = 1; ; attempt++) {
    try {
      return await readJson(await send(method, route, query, { body, headers }), exact);
    } catch (error) {
      if (!isTransient(error)) throw error;
      if (attempt === WRITE_ATTEMPTS) keys?.set(content, headers["Idempotency-Key"]);
      if (attempt === WRITE_ATTEMPTS)
        throw new ApiError(503, `${messageOf(error)} (The change may or may not have been made.)`);
      await new Promise((resolve) => setTimeout(resolve, 500 * attempt));
    }
  }
}

/**
 * @param {string} route @param {string} [body] JSON text. @param {Query} [query]
 * @param {string} [key] The idempotency key. @param {string[]} [exact] Members to return as JSON text.
 */
export const post = (route, body = "", query = {}, key, exact) => change("POST", route, body, query, key, exact);

/** @param {string} route @param {string} body JSON text. */
export const put = (route, body) => change("PUT", route, body, {});

/** @param {string} route @param {Query} [query] */
export const remove = (route, query = {}) => change("DELETE", route, "", query);

/** Stores a file and returns its File value. @param {File} file @param {AbortSignal} signal */
export async function upload(file, signal) {
  const whole = file.size > UPLOAD_PART_SIZE ? { size: file.size, sha256: await hashOf(file, signal) } : {};
  for (let progress = { offset: 0 }; ;) {
    const body = file.slice(progress.offset, progress.offset + UPLOAD_PART_SIZE);
    progress = await readJson(
      await send("POST", "files", { name: file.name, ...whole, ...progress }, { body, signal }),
    );
    if ("sha256" in progress) return progress;
  }
}

/**
 * Reads a response of JSON lines, and yields the objects of each part that arrives.
 * @param {string} route @param {Query} query @param {AbortSignal} signal @returns {AsyncGenerator<Row[]>}
 */
export async function* getLines(route, query, signal) {
  const response = await send("GET", route, query, { signal });
  const reader = /** @type {ReadableStream} */ (response.body).pipeThrough(new TextDecoderStream()).getReader();
  try {
    yield [];
    for (let rest = "", part; !(part = await reader.read().catch(interrupt)).done;) {
      const lines = (rest + part.value).split("\n");
      rest = lines.pop() ?? "";
      yield lines.filter(Boolean).map((line) => JSON.parse(line));
    }
  } finally {
    reader.cancel().catch(() => {});
  }
}

/** @param {string} sha256 */
export async function download(sha256) {
  return (await send("GET", path`files/${sha256}`, {}, {})).blob();
}

/**
 * Runs a read-only query. Parameters keep their type.
 * @param {string} statement @param {(string | number)[]} parameters @param {number} limit
 * @returns {Promise<{columns: string[], rows: any[][], truncated: boolean}>}
 */
export const runSql = (statement, parameters, limit) =>
  read("POST", "sql", consistency(), JSON.stringify({ sql: statement, parameters, limit }));

/**
 * Runs a query and returns its rows as objects. This is for statistics that only the UI shows. Whatever clusterctl or a
 * route also lists must come from that route, so that they cannot disagree.
 * @param {string} statement @param {(string | number)[]} parameters @returns {Promise<Row[]>}
 */
export async function sql(statement, ...parameters) {
  const { columns, rows } = await runSql(statement, parameters, 10_000);
  return rows.map((row) => Object.fromEntries(columns.map((name, i) => [name, row[i]])));
}

/**
 * Returns the first row of a query.
 * @param {string} missing The error message if there is none.
 * @param {string} statement @param {(string | number)[]} parameters
 */
export async function sqlRow(missing, statement, ...parameters) {
  const [row] = await sql(statement, ...parameters);
  if (!row) throw new ApiError(404, missing);
  return row;
}

/**
 * For large values that rarely change: the returned function loads again only if `stamp` differs from that of its
 * previous call.
 * @template T @param {() => Promise<T>} load @returns {(stamp: unknown) => Promise<T>}
 */
export function cached(load) {
  /** @type {{stamp: unknown, value: T} | undefined} */
  let cache;
  return async (stamp) => {
    if (!cache || cache.stamp !== stamp) cache = { stamp, value: await load() };
    return cache.value;
  };
}
