// Serves calls as a connected worker, with POST /v1/workers/poll.
//
// One poll is always open. When there is something to report, a second poll is sent, and the node responds to the
// first. A result is kept until the node has committed it, and is sent again after a failure. A large result
// travels in a poll of its own beside these two, so that heartbeats and other results do not wait for it.
//
// To move to the leader, the worker first ends any registration that it still has there from before a failure. Then it
// polls its old node with a concurrency of 0 until no call can be on its way. It does the same before it stops.
// It leaves the old node only when another has responded, so that the runs it has begun go to no other worker.
import { randomUUID } from "node:crypto";
import { setMaxListeners } from "node:events";
import { hostname } from "node:os";
import { failed, resultPieces } from "./calls.js";
import type { Assignment, Attempt, CallId, Failed, Release, Result } from "./calls.js";
import type { Host } from "./code/host.js";
import { isInSlice } from "./code/turns.js";
import { ApiError, ClusterdError } from "./errors.js";
import { printLog } from "./output.js";
import type { Reporter } from "./reporting.js";
import { isDebugged } from "./runtime.js";
import { clearTimeout, setImmediate, setTimeout, sleep, steadyNow } from "./timers.js";
import {
  backoff,
  duration,
  isTemporary,
  Pinned,
  readJson,
  type Node,
  type Request,
  type Transport,
} from "./transport.js";
import { decode, mayHaveTags } from "./values.js";
import { countPauses, setStandIn } from "./watchdog.js";

const WAIT_MS = 4000;
const TIMEOUT_MS = 7000;
const GIVE_UP_MS = 10000; // How long a stopping worker tries to hand in its last results.
const HOLD_MS = 250; // Between the polls of a worker that has ended, while code that has timed out still runs.
const BATCH_CHARACTERS = 1 << 19;
const LOG_CHARACTERS = 1 << 20; // The limit for logs that wait for a poll.

/** An element of a poll's `processes`. An empty signature asks for the current one, which the worker then keeps. */
export interface Offered {
  name: string;
  workflow?: boolean;
  signature?: string;
  claim?: string;
  parameters?: { name: string; optional: boolean }[];
}

/** A class instead of a literal, like the records in host.ts. */
class Held {
  release?: Release;
  /** Set if a middleware has to be told of its failure, and has not been. */
  unreported?: Assignment;
  result?: Result;
  /** A batch with this result was refused, so it is now sent by itself. */
  alone?: boolean;
  /** The result itself was refused, and was replaced by an error. */
  replaced?: boolean;

  constructor(
    /** The longest time between heartbeats, or 0 for none. */
    public beatMs: number,
    readonly isActivation: boolean,
  ) {}
}

interface LogText {
  call: CallId;
  ref?: number;
  text: string;
}

interface PollResponse {
  calls: (Assignment & { heartbeat_ms: number })[];
  cancel: CallId[];
  taken: CallId[];
  timed_out?: CallId[];
  reset: boolean;
  declare?: boolean;
  warnings?: { process: string; message: string }[];
  signatures?: { process: string; signature: string }[];
}

/** If no name in the text begins with "$", the results in it need not be searched for a tag. */
function parseResponse(text: string): unknown {
  const response = decode(text) as Partial<PollResponse> | null;
  if (!mayHaveTags(text)) for (const call of response?.calls ?? []) call.isPlain = true;
  return response;
}

function sizeOf({ result }: Held): number {
  return typeof result === "string"
    ? result.length
    : result!.message.length + result!.traceback.length + (result!.extras?.length ?? 0);
}

/** Encodes the pieces as UTF-8. Joining them first would copy every result twice more before it is sent. */
function toBytes(pieces: string[]): Buffer {
  const bytes = Buffer.allocUnsafe(pieces.reduce((size, piece) => size + Buffer.byteLength(piece), 0));
  let size = 0;
  for (const piece of pieces) size += bytes.write(piece, size);
  return bytes.subarray(0, size);
}

function newController(): AbortController {
  const controller = new AbortController();
  setMaxListeners(0, controller.signal);
  return controller;
}

export class Poller {
  readonly worker = randomUUID();
  readonly #host = hostname();
  readonly #allocation = Number(process.env.CLUSTERD_ALLOCATION) || undefined; // Set in the task of a job.
  readonly #transport: Transport;
  readonly #processes: Offered[];
  readonly #workflows: Set<string>;
  #service!: Host;
  readonly #held = new Map<CallId, Held>();
  readonly #unsent = new Set<CallId>();
  #heartbeats: CallId[] = [];
  #logs: LogText[] = [];
  readonly #logging = new Set<CallId>(); // Their next logs and results wait, or they could overtake an open poll.
  #logCharacters = 0;
  readonly #dropped = new Set<CallId>();
  #warnings = new Set<string>();
  readonly #stoppingCalls = new Set<CallId>(); // Cancelled, but their code still runs.
  readonly #lateCalls = new Set<CallId>(); // Likewise, even after their timeouts. That holds back their retries.
  #sequence = 0;
  #wantsSuccessor = false;
  #responded?: Pinned; // The node of the last response, which the watchdog would poll.
  #giveUpAt?: number;
  #uploading = false; // The poll with a large result is open. It does not count in #open.
  #polls = newController(); // Aborts the open polls.
  #pinned: Pinned;
  #target?: Node; // Where it is moving.
  #former?: Pinned; // Where it has moved from, and is still registered.
  #preparing = false;
  #open = 0;
  #scheduled = false;
  #beat?: { at: number; timer: NodeJS.Timeout }; // One timer serves the heartbeats of all calls.
  #backoff?: NodeJS.Timeout;
  #offerChanged = false;
  #stops = 0;
  isRetiring = false; // It stops of its own accord, so that a new process can take over.
  #drained = false; // It is stopping, and no call can be on its way.
  #failures = 0;
  #finish?: (error?: unknown) => void;

  constructor(
    processes: Offered[],
    transport: Transport,
    private readonly declareAgain: () => void,
    private readonly reporter?: Reporter,
  ) {
    this.#processes = processes.map((offered) => ({ ...offered }));
    this.#workflows = new Set(processes.filter(({ workflow }) => workflow).map(({ name }) => name));
    this.#transport = transport;
    this.#pinned = new Pinned(transport, transport.node);
  }

  get #node(): Node {
    return this.#pinned.node;
  }

  /** Sends a poll soon, because the worker's offer has changed. */
  offerAgain(): void {
    this.#offerChanged = true;
    this.#schedule();
  }

  get stopping(): boolean {
    return this.#stops > 0;
  }

  log(call: CallId, text: string, ref?: number): void {
    // With a codec, logs stay here, because they may contain values.
    if (this.#transport.coder.codec || !this.#held.has(call)) return printLog(call, text);
    const last = this.#logs.at(-1);
    const same = last?.call === call && last.ref === ref;
    if (this.#logCharacters >= LOG_CHARACTERS) {
      if (this.#dropped.has(call)) return;
      this.#dropped.add(call);
      text = "[some lines were dropped, because the worker logged faster than it could send]\n";
    }
    this.#logCharacters += text.length;
    if (same) last.text += text;
    else this.#logs.push({ call, ref, text });
    this.#schedule();
  }

  /** Sends a request to the node that the worker is polling. */
  read = <T>(request: Request): Promise<T> =>
    this.#transport.retry(async () => {
      if (!this.#finish) throw new ClusterdError("the worker has stopped");
      return readJson<T>(await this.#transport.open(this.#node, request, this.#polls.signal));
    });

  async serve(service: Host): Promise<void> {
    this.#service = service;
    try {
      await new Promise<void>((resolve, reject) => {
        this.#finish = (error) => (error ? reject(error) : resolve());
        this.#schedule();
      });
    } finally {
      this.#finish = undefined;
      setStandIn(this.worker);
      clearTimeout(this.#backoff);
      clearTimeout(this.#beat?.timer);
      // Only leaving tells the node that calls which are still held were not lost in a crash.
      // Only a process that retires is sure to exit, so any other could hold a retry for ever.
      const holdsRetries = this.isRetiring && this.#held.size === 0 && this.#lateCalls.size > 0;
      for (const call of this.#held.keys()) this.#forget(call);
      await Promise.all([holdsRetries ? this.#listLateCalls() : this.#leave(this.#pinned), this.#leaveFormer()]);
      this.#polls.abort();
      if (holdsRetries) void this.#holdRetries();
    }
  }

  /** Leaves when the code has ended. If the process exits first, the node notices the closed connection. */
  async #holdRetries(): Promise<void> {
    this.#polls = newController();
    while (this.#lateCalls.size > 0) {
      await sleep(HOLD_MS, undefined, { ref: false });
      await this.#listLateCalls();
    }
    await this.#leave(this.#pinned);
  }

  async #listLateCalls(): Promise<void> {
    const poll = { ...this.#introduction(), concurrency: 0, wait: "0ms", stopping: [...this.#lateCalls] };
    try {
      await this.#post(this.#pinned, JSON.stringify(poll), 2000);
    } catch (error) {
      if (isTemporary(error)) {
        this.#transport.failOver(this.#node);
        this.#pinned = new Pinned(this.#transport, this.#transport.node);
      } else {
        console.error(`warning: retries no longer wait for this worker's stuck steps: ${String(error)}`);
        this.#lateCalls.clear();
      }
    }
  }

  /** Returns false if the node did not confirm. It then notices the silence. */
  async #leave(pinned: Pinned): Promise<boolean> {
    const body = JSON.stringify({ worker: this.worker, processes: this.#processes, concurrency: 0, leave: true });
    return this.#post(pinned, body, 2000).then(Boolean, () => false);
  }

  async #leaveFormer(): Promise<void> {
    const former = this.#former;
    this.#former = undefined;
    if (former && !former.isSame(this.#pinned)) await this.#leave(former); // After a failure, it may be back there.
  }

  async #prepareMove(leader: Node): Promise<void> {
    const { signal } = this.#polls;
    this.#preparing = true;
    const left = await this.#leave(new Pinned(this.#transport, leader));
    this.#preparing = false;
    if (signal.aborted) return;
    if (!left) return this.#transport.failOver(leader);
    this.#target = leader;
    this.offerAgain();
  }

  /** The first call lets running calls finish. The second abandons them. */
  stop(): void {
    if (!this.isRetiring) this.#stops++;
    this.isRetiring = false;
    this.offerAgain();
  }

  retire = (reason: string, drains: boolean): void => {
    if (this.stopping) return;
    if (!this.#wantsSuccessor) console.error(`warning: this worker finishes its calls and exits, because ${reason}`);
    this.#wantsSuccessor = true;
    if (!drains) return this.offerAgain();
    this.stop();
    this.isRetiring = true;
  };

  /** A run that has no call yet is a first attempt with retries. Any other is reported with the result of its call. */
  noteFailure = (attempt: Attempt, result: Failed): void => {
    if (attempt.source || !attempt.run) return;
    result.isReported = true;
    this.reporter?.attemptFailed(attempt, result, 1);
  };

  #report(held: Held | undefined, result: Result | undefined): void {
    const place = held?.unreported;
    if (!place || result === undefined) return;
    held.unreported = undefined;
    if (held.isActivation) this.reporter!.answerTaken(place, result);
    else if (typeof result !== "string" && !result.isReported && (result.type !== "Mismatch" || result.thrown))
      this.reporter!.attemptFailed(place, result, place.retries_left);
  }

  /** Returns the call as the middleware sees it, unless it is a trial. */
  #watch(assignment: Assignment): Assignment | undefined {
    type Input = { run?: { name: string }; activation?: { check?: boolean } };
    const { run, activation }: Input = this.#workflows.has(assignment.process) ? (assignment.input as Input) : {};
    const place = { ...assignment, process: run?.name ?? assignment.process };
    if (assignment.crashes) this.reporter!.crashed(place);
    return activation?.check ? undefined : place;
  }

  #finished(call: CallId, held: Held, result: Result): void {
    if (this.#held.get(call) !== held) return;
    held.result = result;
    if (!held.isActivation) this.#report(held, result);
    if (sizeOf(held) <= BATCH_CHARACTERS) held.beatMs = 0;
    this.#unsent.add(call);
    this.#schedule();
  }

  #listUntil(end: Promise<unknown>, calls: Set<CallId>, call: CallId): void {
    calls.add(call);
    void end.then(() => (calls.delete(call), this.offerAgain()));
    this.offerAgain();
  }

  #forget(call: CallId, isTaken = false): void {
    const held = this.#held.get(call);
    this.#held.delete(call);
    this.#unsent.delete(call);
    if (isTaken) this.#report(held, held?.result);
    const code = held?.release?.(isTaken);
    if (code?.running) this.#listUntil(code.running, this.#stoppingCalls, call);
    if (code?.lateEnd) this.#listUntil(code.lateEnd, this.#lateCalls, call);
    // The tables that a Map has outgrown still refer to the entry, and would carry all this into the old generation.
    if (held) held.release = held.result = undefined;
  }

  #isDone(): boolean {
    if (this.#stops > 1) return true;
    if (!this.#drained || this.#stoppingCalls.size > 0) return false;
    if (this.#held.size === 0 && !this.#service.expectsCalls) return true;
    const isBusy = this.#service.isBusy || [...this.#held.values()].some(({ result }) => result === undefined);
    if (isBusy || this.#failures === 0) return ((this.#giveUpAt = undefined), false);
    if (steadyNow() < (this.#giveUpAt ??= steadyNow() + GIVE_UP_MS)) return false;
    if (this.#finish)
      console.error("warning: no node has taken this worker's last results, so those steps may run again");
    return true;
  }

  /** Everything that happens in one iteration of the event loop shares a poll. */
  #schedule(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    setImmediate(() => {
      this.#scheduled = false;
      if (isInSlice()) return this.#schedule(); // Answers follow at once.
      if (this.#isDone()) return this.#finish?.();
      const { leader } = this.#transport;
      const settled = this.#finish && !this.#target && !this.#preparing;
      if (settled && leader && leader !== this.#node) void this.#prepareMove(leader);
      if (!this.#finish || this.#backoff) return;
      const large = this.#uploading ? undefined : this.#takeLarge();
      if (large) void this.#poll(large, true);
      if (this.#open >= 2) return;
      const batch = this.#takeBatch();
      const hasLogs = this.#logs.some(({ call }) => !this.#logging.has(call));
      const reports = batch.size > 0 || this.#heartbeats.length > 0 || hasLogs;
      if (this.#open === 0 || reports || this.#offerChanged) void this.#poll(batch, false);
    });
  }

  #post(pinned: Pinned, body: string | Buffer, timeoutMs: number): Promise<PollResponse> {
    return pinned.post("/v1/workers/poll", body, timeoutMs, this.#polls.signal, parseResponse);
  }

  #takeLarge(): Map<CallId, Held> | undefined {
    for (const call of this.#unsent) {
      const held = this.#held.get(call)!;
      if (this.#logging.has(call)) continue;
      if (sizeOf(held) > BATCH_CHARACTERS && this.#unsent.delete(call)) return new Map([[call, held]]);
    }
    return undefined;
  }

  #takeBatch(): Map<CallId, Held> {
    const batch = new Map<CallId, Held>();
    let size = 0;
    for (const call of this.#unsent) {
      const held = this.#held.get(call)!;
      if (sizeOf(held) > BATCH_CHARACTERS || this.#logging.has(call)) continue;
      size += sizeOf(held);
      if (batch.size > 0 && (held.alone || size > BATCH_CHARACTERS)) break;
      batch.set(call, held);
      this.#unsent.delete(call);
      if (held.alone) break;
    }
    return batch;
  }

  #takeLogs(isWanted: (call: CallId) => boolean): LogText[] {
    const taken: LogText[] = [];
    for (const log of this.#logs.splice(0)) (isWanted(log.call) ? taken : this.#logs).push(log);
    for (const { call, text } of taken) {
      this.#logCharacters -= text.length;
      this.#dropped.delete(call);
    }
    return taken;
  }

  #introduction(): object {
    const { worker } = this;
    return { worker, host: this.#host, pid: process.pid, allocation: this.#allocation, processes: this.#processes };
  }

  /** Tells the watchdog how to poll while the event loop is blocked. */
  #updateStandIn({ calls }: PollResponse): void {
    const pinned = this.#pinned;
    const heartbeats = isDebugged() ? [...this.#held.keys(), ...calls.map(({ call }) => call)] : undefined;
    this.#responded = pinned;
    const poll = {
      url: `${pinned.node.url.href.replace(/\/$/, "")}${this.#transport.namespacePath}/v1/workers/poll`,
      options: this.#transport.portableOptions(pinned.headers),
      // Without any held call, the node repeats the calls that it sends to the watchdog.
      body: JSON.stringify({ ...this.#introduction(), concurrency: 0, wait: "0ms", held: [], heartbeats }),
    };
    setStandIn(this.worker, poll, (response) => {
      if (pinned === this.#pinned) this.#receive({ ...(decode(response) as PollResponse), calls: [] });
      this.offerAgain();
    });
  }

  #takeBody(batch: Map<CallId, Held>, logs: LogText[], waitMs: number, large: boolean): Buffer {
    const head = JSON.stringify(this.#introduction());
    const state = JSON.stringify({
      concurrency: this.#target || this.stopping ? 0 : this.#service.concurrency(),
      wait: duration(waitMs),
      retiring: this.#wantsSuccessor || undefined,
      sequence: ++this.#sequence,
      held: [...this.#held.keys()].filter((call) => !batch.has(call)), // A result says so too.
      stopping: [...new Set([...this.#stoppingCalls, ...this.#lateCalls])],
      heartbeats: large ? undefined : this.#heartbeats.splice(0).filter((call) => this.#held.has(call)),
      logs: logs.length === 0 ? undefined : logs,
    });
    this.#offerChanged &&= large;
    const results = [...batch].flatMap(([call, { result }], index) => [
      `${index > 0 ? "," : ""}{"call":${JSON.stringify(call)},`,
      ...resultPieces(result!),
      "}",
    ]);
    return toBytes([`${head.slice(0, -1)},${state.slice(1, -1)},"results":[`, ...results, "]}"]);
  }

  async #poll(batch: Map<CallId, Held>, large: boolean): Promise<void> {
    const { signal } = this.#polls;
    const node = this.#node;
    const draining = this.#target || (this.#stops > 0 && !this.#drained);
    const mayBeLast = draining && this.#open === 0 && !large && !this.#uploading;
    const more = large || (batch.size > 0 && this.#unsent.size > 0);
    const logs = this.#takeLogs((call) => (large ? batch.has(call) : !this.#logging.has(call)));
    const logging = logs.filter(({ call }) => !batch.has(call));
    for (const { call } of logging) this.#logging.add(call);
    const body = this.#takeBody(batch, logs, draining || more || logging.length > 0 ? 0 : WAIT_MS, large);
    const pauses = countPauses();
    if (large) this.#uploading = true;
    else this.#open++;
    try {
      const response = await this.#post(this.#pinned, body, TIMEOUT_MS);
      if (!this.#finish) return;
      if (this.#former) void this.#leaveFormer();
      // After a pause, another worker may have done these calls. The node sends them again if they are still this one's.
      this.#receive(countPauses() === pauses ? response : { ...response, calls: [] });
      if (mayBeLast && this.#open === 1 && !this.#uploading && response.calls.length === 0) {
        this.#drained = this.#stops > 0;
        this.#finishMove();
      }
    } catch (error) {
      if (signal.aborted || !this.#finish) return;
      if (isTemporary(error)) this.#recover(node, error);
      else if (!this.#isolate(batch, error)) this.#finish(error);
    } finally {
      if (large) this.#uploading = false;
      else this.#open--;
      for (const { call } of logging) this.#logging.delete(call);
      this.#schedule();
    }
  }

  #finishMove(): void {
    const target = this.#target;
    this.#target = undefined;
    if (!target || target !== this.#transport.leader) return;
    this.#former = this.#pinned;
    this.#startOver(target);
  }

  /** Continues with a node that may not have the results. */
  #startOver(node: Node): void {
    this.#pinned = new Pinned(this.#transport, node);
    this.#sendResultsAgain();
  }

  #sendResultsAgain(): void {
    for (const [call, held] of this.#held) if (held.result !== undefined) this.#unsent.add(call);
  }

  #receive(response: PollResponse): void {
    this.#failures = 0;
    // A lost response may have had `reset`. The delay keeps frequent errors from doubling the results that are sent.
    if (this.#pinned.mayHaveLostResponse(WAIT_MS) || response.reset) this.#sendResultsAgain();
    for (const call of response.taken) this.#forget(call, true);
    for (const held of response.timed_out?.map((call) => this.#held.get(call)) ?? [])
      if (!held?.isActivation) this.#report(held, { ...failed("", true), timedOut: true });
    for (const call of response.cancel) this.#forget(call);
    if (response.declare) this.declareAgain();
    if (response.warnings) this.#warn(response.warnings);
    for (const { process, signature } of response.signatures ?? []) {
      const offered = this.#processes.find(({ name }) => name === process);
      if (offered?.signature === "") offered.signature = signature;
    }
    if (response.signatures || this.#responded !== this.#pinned || isDebugged()) this.#updateStandIn(response);
    const now = steadyNow();
    for (const assignment of response.calls) {
      const { call, heartbeat_ms: every } = assignment;
      if (this.#held.has(call)) continue;
      const beatMs = Math.min(every / 3, 60000);
      const isActivation = this.#workflows.has(assignment.process) && "activation" in (assignment.input as object);
      const held = new Held(beatMs, isActivation);
      if (this.reporter) held.unreported = this.#watch(assignment);
      if (beatMs) this.#beatBy(now + beatMs);
      this.#held.set(call, held);
      held.release = this.#service.start(assignment, (result) => this.#finished(call, held, result));
    }
  }

  #beatBy(at: number): void {
    if (this.#beat && this.#beat.at <= at) return;
    clearTimeout(this.#beat?.timer);
    this.#beat = { at, timer: setTimeout(() => this.#sendHeartbeats(), Math.max(at - steadyNow(), 1)) };
  }

  /** When one heartbeat is due, all go along. */
  #sendHeartbeats(): void {
    const beating = [...this.#held].filter(([, { beatMs }]) => beatMs > 0);
    this.#beat = undefined;
    this.#heartbeats = beating.map(([call]) => call);
    for (const [, { beatMs }] of beating) this.#beatBy(steadyNow() + beatMs);
    this.#schedule();
  }

  #warn(warnings: { process: string; message: string }[]): void {
    const lines = new Set(
      warnings.map(({ process, message }) => (message.includes(process) ? message : `${process}: ${message}`)),
    );
    for (const line of lines) if (!this.#warnings.has(line)) console.error(`warning: ${line}`);
    this.#warnings = lines;
  }

  #recover(node: Node, error: Error): void {
    if (this.#failures === 0) console.error(`polling ${node.url.origin} failed, retrying: ${error.message}`);
    if (!(error instanceof ApiError && error.status === 429)) {
      this.#transport.failOver(node);
      this.#polls.abort();
      this.#polls = newController();
      this.#target = undefined;
      this.#startOver(this.#transport.node);
    }
    this.#drained = this.#stops > 0; // A node that fails or refuses must not keep it from stopping.
    this.#sendResultsAgain();
    this.#backoff ??= setTimeout(() => ((this.#backoff = undefined), this.#schedule()), backoff(this.#failures++));
  }

  /** One bad result must not stop the worker or fail other calls. Returns false if no result was the cause. */
  #isolate(batch: Map<CallId, Held>, error: unknown): boolean {
    if (!(error instanceof ApiError) || ![400, 413].includes(error.status) || batch.size === 0) return false;
    for (const [call, held] of batch) {
      if (held.replaced) return false;
      held.alone = true;
      held.replaced = batch.size === 1;
      if (held.replaced) held.result = failed(`the node refused the result: ${error.message}`, false);
      if (this.#held.has(call)) this.#unsent.add(call);
    }
    return true;
  }
}
