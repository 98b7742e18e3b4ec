// Starts the runs of one instance that could not start at their call, or are retried, after their variables may have
// changed. A new execution replays the journal, starts each waiting run inside its `ctx.run`, and then gets no further
// outcome. The runs that wait at the same time share one replay.
import { AsyncResource } from "node:async_hooks";
import type { Attempt } from "../calls.js";
import { describe } from "../errors.js";
import { sleep } from "../timers.js";
import { placeCancel } from "./cancellation.js";
import { Copies } from "./copies.js";
import type { Execution } from "./execution.js";
import type { Journal } from "./journal.js";
import type { Run } from "./run.js";

const FOLLOW_MS = 200;

/** What the attempt of a run needs for a replay. It gets this with its call. */
export interface Source {
  replayer(): Replayer;
  read(): Promise<Journal>;
}

/** This worker cannot reach a run. The cluster knows the name, and uses up no retry. */
export class Mismatch extends Error {
  override name = "Mismatch";
}

interface Wanted {
  name: string;
  /** Whether to read the variables of the later runs too, which then may need no replay of their own. */
  readsAhead: boolean;
  reached(run: Run): void;
  fail(error: Error): void;
}

export class Replayer {
  readonly #runs = new Map<number, Run>(); // Those that replays have passed.
  readonly #wanted = new Map<number, Wanted>();
  readonly #copies = new Copies();
  #stopped: Promise<void> = Promise.resolve(); // The end of the latest replay.
  #journal?: Journal;
  #reading?: Promise<unknown>;
  #isReplaying = false;

  /** @param context The async context in which a function begins. */
  constructor(
    private readonly create: () => Execution,
    private readonly context: AsyncResource,
  ) {}

  async #read(source: Source): Promise<Journal> {
    const journal = await source.read().catch((error: unknown) => {
      throw new Mismatch(`the worker cannot read the journal: ${describe(error).message}`);
    });
    return this.context.runInAsyncScope(placeCancel, undefined, this.context.runInAsyncScope(this.create), journal);
  }

  /** Resolves with what `reached` returns, which is called inside the `ctx.run` of this ref. */
  async #reach<T>(
    source: Source,
    ref: number,
    name: string,
    readsAhead: boolean,
    reached: (run: Run) => T,
  ): Promise<T> {
    while (this.#reading && !this.#journal?.operations.has(ref)) await this.#reading;
    if (!this.#journal?.operations.has(ref)) {
      const reading = this.#read(source).then((journal) => (this.#journal = journal));
      this.#reading = reading.catch(() => {}).then(() => (this.#reading = undefined));
      await reading;
    }
    return new Promise((resolve, fail) => {
      this.#wanted.get(ref)?.fail(new Mismatch("another attempt has replaced this one"));
      this.#wanted.set(ref, { name, readsAhead, reached: (run) => resolve(reached(run)), fail });
      if (!this.#isReplaying) void this.context.runInAsyncScope(() => this.#replayAll());
    });
  }

  async #replayAll(): Promise<void> {
    this.#isReplaying = true;
    while (this.#wanted.size > 0) await this.#replay(new Map(this.#wanted));
    this.#isReplaying = false;
  }

  /** Runs that begin to wait meanwhile also start, unless the replay has passed them or ends before them. */
  async #replay(due: Map<number, Wanted>): Promise<void> {
    const execution = this.create();
    let readsAhead = false;
    execution.onRun = (run) => {
      const wanted = this.#wanted.get(run.ref);
      if (wanted?.name === run.name) {
        this.#wanted.delete(run.ref);
        due.delete(run.ref);
        readsAhead ||= wanted.readsAhead;
        wanted.reached(run);
      } else if (readsAhead && !this.#runs.get(run.ref)?.isUnchanged) {
        run.keepVariables();
        this.#runs.set(run.ref, run);
      }
    };
    const outcomes = structuredClone(this.#journal!.outcomes); // A function may change the values that it gets.
    await (this.#stopped = execution.replay({ ...this.#journal!, outcomes }, Infinity, () => due.size === 0));
    execution.onRun = undefined;
    for (const [ref, wanted] of due) {
      const message = `the code of ${execution.workflow} does not reach the run ${wanted.name} (ref ${ref})`;
      if (this.#wanted.get(ref) === wanted) this.#wanted.delete(ref);
      wanted.fail(new Mismatch(execution.blocked?.message ?? message));
    }
  }

  /** Returns a run of a function that is not in memory. */
  async find(source: Source, ref: number, name: string): Promise<Run> {
    const known = this.#runs.get(ref);
    return known?.name === name ? known : this.#reach(source, ref, name, true, (run) => run);
  }

  /** `begin` gets a run with the variables of the call of `run`. */
  async start(source: Source, run: Run, begin: (fresh: Run) => unknown): Promise<unknown> {
    const known = this.#runs.get(run.ref);
    if (known !== run && known?.name === run.name && known.isUnchanged?.()) return begin(known);
    return this.#reach(source, run.ref, run.name, !run.isUnchanged && !known?.isUnchanged, begin);
  }

  /** Calls the function of `fresh`, which a replay has made in place of `run`. */
  invoke(run: Run, fresh: Run, attempt: Attempt): unknown {
    return this.#copies.watch(run, fresh, attempt, this.#stopped, () => fresh.invoke(attempt));
  }

  /** Continues a replay that has stopped, until it has the outcome of an operation that the attempt awaits. */
  async follow(attempt: Attempt, execution: Execution, ref: number): Promise<void> {
    const isDone = () => !execution.isOpen(ref) || !attempt.isRunning;
    for (let ms = 0; !isDone(); ms = FOLLOW_MS) {
      await sleep(ms);
      const journal = await this.#read(attempt.source!).catch(() => undefined);
      if (journal) await this.context.runInAsyncScope(() => execution.replay(journal, Infinity, isDone));
    }
  }
}

/** Calls the function of a run from a replay, in the present async context. The timeout begins only then. */
export async function startLate(run: Run, attempt: Attempt): Promise<unknown> {
  attempt.resetTimeout(false);
  if (!attempt.source && !attempt.cancelled) await new Promise<void>((resume) => (attempt.onCall = resume));
  const begin = AsyncResource.bind(async (fresh: Run) => {
    attempt.signal.throwIfAborted();
    attempt.resetTimeout(true);
    return attempt.source!.replayer().invoke(run, fresh, attempt);
  });
  attempt.signal.throwIfAborted();
  return attempt.source!.replayer().start(attempt.source!, run, begin);
}
