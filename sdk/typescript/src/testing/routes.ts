// Answers a client's requests in a TestCluster. They arrive as for a node, so the client needs no second code path.
import { scopes } from "../ambient.js";
import { noteRequest } from "../code/turns.js";
import { ApiError, ClusterdError } from "../errors.js";
import { keyText, SIGNAL_PREFIX } from "../events.js";
import { ENVELOPE, messageOf, packedIn } from "../packed.js";
import { UNSUPPORTED_IN_TEST, type Request } from "../transport.js";
import { decode, encodePlain, type Packed } from "../values.js";
import type { Model, Reply } from "./model.js";
import type { World } from "./world.js";

type Query = Partial<Record<string, string>>;
type Body = { args: unknown; value: unknown; key: string };

const ROUTE = /^\/v1\/(workflows|instances|events)\/([^/]+)(?:\/([a-z]+))?(?:\/([^/]+))?$/;

function refuse(status: number, code: string, detail: string): never {
  throw new ApiError(status, { code, detail });
}

const json = (text: string | undefined) => (text === undefined ? undefined : decode(text));
const number = (text: string | undefined) => (text === undefined ? undefined : parseInt(text));

export class Routes {
  readonly #responses = new Map<string | undefined, unknown>();

  constructor(private readonly world: World) {}

  async serve({ method, path, body, headers, waitMs = 0 }: Request): Promise<unknown> {
    noteRequest({ method, path });
    const [route = "", text] = path.split("?");
    const query = Object.fromEntries(new URLSearchParams(text));
    if (route === "/v1/event-log" && !query.instance) return { items: this.#events(query), next: null };
    const parts = ROUTE.exec(route)?.map((part = "") => decodeURIComponent(part));
    if (!parts) throw new ClusterdError(UNSUPPORTED_IN_TEST);
    const key = headers?.["idempotency-key"];
    if (key && this.#responses.has(key)) return this.#responses.get(key);
    const response = await this.#respond(method, parts, query, json(body?.toString()) as Body, waitMs > 0);
    this.#responses.set(key, response);
    if (this.world.options.eager && !scopes.getStore()) await this.world.proceed(Infinity, () => true);
    return response;
  }

  #events({ name, key, since = "0", until = "Infinity" }: Query): object[] {
    return this.world.emitted
      .filter((row) => (!name || row.name === name) && (!key || keyText(row.key) === key))
      .filter((row) => row.time_ms >= Number(since) && row.time_ms < Number(until))
      .map((row) => decode(encodePlain(row)) as object)
      .reverse();
  }

  async #respond(method: string, parts: string[], query: Query, body: Body, waits: boolean): Promise<unknown> {
    const [, subject, name = "", action = "", message = ""] = parts;
    const whole = (member: "args" | "value") => packedIn(query[ENVELOPE] ? body : { [member]: body }, member);
    if (subject === "events" && "again" in body) throw new ClusterdError(UNSUPPORTED_IN_TEST);
    if (subject === "events") return this.world.emit(SIGNAL_PREFIX + name, body);
    if (subject === "workflows" && action === "start")
      return this.#row(this.#start(name, whole("args"), query).model, waits);
    if (subject === "workflows" && action === "starts") {
      const start = (item: Body) => ({
        id: this.#start(name, packedIn(item, "args"), { ...query, key: item.key }).model.id,
      });
      return { items: (body as unknown as Body[]).map(start) };
    }
    if (subject === "workflows") {
      const { model, existed } = this.#start(name, packedIn(body, "args"), { ...query, reuse_key: "true" }, false);
      const sent = await this.#send(model, action, message, query.signal_key, packedIn(body, "value"));
      return { id: model.id, started: !existed, ...sent };
    }
    const model =
      this.world.instance(name.startsWith("key:") ? name.slice(4) : Number(name)) ??
      refuse(404, "not_found", `the TestCluster has no instance ${name}`);
    if (method === "GET" && action === "") return this.#row(model, waits);
    if (action === "published") return { items: Array.from(model.published, ([name, value]) => ({ name, value })) };
    if (method !== "POST" || !["signals", "requests", "cancel"].includes(action))
      throw new ClusterdError(UNSUPPORTED_IN_TEST);
    if (model.state !== "running") refuse(409, "conflict", `workflow ${model.id} is not running`);
    if (action === "cancel") return (this.world.later(0, () => model.cancel()), {});
    return this.#send(model, action, message, query.key, whole("value"));
  }

  #start(name: string, args: Packed, query: Query, compares = true): { model: Model; existed: boolean } {
    const { key, queue, at } = query;
    const [debounceMs, debounceMaxMs] = [number(query.debounce), number(query.debounce_max)];
    const delayMs = at ? Number(at) - this.world.now : (debounceMs ?? number(query.delay) ?? 0);
    const labels = json(query.labels) as Record<string, string> | undefined;
    const placement = { key, queue, delayMs, labels, deadlineMs: number(query.deadline), debounceMs, debounceMaxMs };
    const started =
      this.world.start(name, args, { ...placement, reuseKey: query.reuse_key === "true" }) ??
      refuse(404, "not_found", `the worker of the TestCluster has no workflow or task ${name}`);
    const { model, existed } = started;
    if (existed && (model.workflow !== name || (compares && !model.hasArguments(args))))
      refuse(409, "idempotency_conflict", `workflow ${model.id} has the key ${key}, and other arguments`);
    if (!existed && delayMs <= 0 && this.world.options.eager && this.world.functions.tasks.has(name))
      this.world.eager.push(model);
    return started;
  }

  /** The loop that lets time pass waits for each step, so a step cannot wait for that loop. */
  async #await(model: Model, done: () => boolean): Promise<void> {
    if (!done() && scopes.getStore())
      throw new ClusterdError(`a step in a TestCluster cannot wait for ${model.workflow}; test this with startNode()`);
    if (!done()) await this.world.proceed(Infinity, done);
    if (!done()) throw model.endlessWait;
  }

  async #send(model: Model, action: string, name: string, key: string | undefined, value: Packed): Promise<object> {
    let reply: Reply | undefined;
    const respond = action === "requests" ? (given: Reply) => (reply = given) : undefined;
    this.world.later(0, () => model.signal(name, json(key), value, { respond }));
    if (respond) await this.#await(model, () => reply !== undefined);
    if (!reply) return {};
    if ("error" in reply) return { instance: model.id, state: reply.error.cause, ...reply };
    return { instance: model.id, state: "replied", ...messageOf("value", reply.value) };
  }

  async #row(model: Model, waits: boolean): Promise<object> {
    if (waits) await this.#await(model, () => model.state !== "running");
    const { id, state, args, result, failure = null } = model;
    const error = failure ? `${failure.type}: ${failure.message}` : (model.cancellation ?? null);
    return {
      id,
      process: model.workflow,
      state,
      ...messageOf("args", args),
      labels: Object.fromEntries(model.labels),
      ...messageOf("result", result),
      error,
      failure,
    };
  }
}
