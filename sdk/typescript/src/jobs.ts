// The part of the client that runs and inspects jobs.
import { sendBundle, type RegisterOptions } from "./bundle.js";
import { TimeoutError } from "./errors.js";
import type { Allocation, Job } from "./records.js";
import { checkMethods } from "./signatures.js";
import { steadyNow } from "./timers.js";
import { route, withQuery, type Transport } from "./transport.js";
import { encodePlain } from "./values.js";
import { limitsOf } from "./waits.js";

/** The id of a job, or a name, which means the newest job of that name. */
export type JobId = number | string;

export interface JobChange {
  id?: number | null;
  name: string;
  version: number;
  change: string;
}

/** The methods of `client.jobs`. Each throws ApiError "not_found" if there is no such job. */
export class Jobs {
  readonly #transport: Transport;

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /**
   * Registers the jobs of a .flow file and runs them. A service that is already running is updated.
   * @param source The text of the file.
   * @param options With `plan`, it only reports what would happen.
   * @returns For each job, its id, its version and what has changed. A batch job with parameters has no id until `dispatch`.
   * @throws ApiError "invalid", with the mistakes in `problem.diagnostics`.
   */
  async run(source: string, options: RegisterOptions & { plan?: boolean } = {}): Promise<JobChange[]> {
    const path = withQuery("/v1/jobs", { plan: options.plan ? "true" : undefined });
    return (await sendBundle<{ jobs: JobChange[] }>(this.#transport, path, source, options)).jobs;
  }

  /**
   * Runs a registered batch job.
   * @param args A member for each of its parameters.
   * @param options If a job with `key` exists, it is used instead of a new one.
   * @returns The id of the job.
   */
  async dispatch(name: string, args: object = {}, options: { key?: string; version?: number } = {}): Promise<number> {
    const path = withQuery(route`/v1/jobs/${name}/dispatch`, { key: options.key ?? "", version: options.version });
    const body = encodePlain(args, "the arguments");
    return (await this.#transport.write<{ id: number }>({ method: "POST", path, body })).id;
  }

  /** Returns the state of a job and the counts of its tasks. */
  async get(job: JobId): Promise<Job> {
    return this.#transport.request({ method: "GET", path: route`/v1/jobs/${job}` });
  }

  /**
   * Waits until a job has finished.
   * @returns The job. Its `state` tells whether it has completed, failed or been stopped.
   * @throws TimeoutError if it is still active after `timeoutMs`.
   */
  async wait(job: JobId, options: { timeoutMs?: number; signal?: AbortSignal } = {}): Promise<Job> {
    const [{ waits }, limits] = [this.#transport, limitsOf(options)];
    const isActive = (row: Job) => row.finished_ms === null;
    // A name may mean a newer job when a broken request is repeated, so only an id is used to wait.
    let found = await waits.read<Job>("jobs", job, limits);
    while (isActive(found)) {
      if (steadyNow() >= limits.deadline) throw new TimeoutError(`job ${found.id} is still ${found.state}`);
      found = await waits.next("jobs", found, isActive, limits);
    }
    return found;
  }

  /** Yields the jobs that match every given filter, newest first. */
  list({ state, name, type }: { state?: string; name?: string; type?: string } = {}): AsyncGenerator<Job> {
    return this.#transport.list("/v1/jobs", { state, name, type });
  }

  /** Changes the number of a job's tasks to `count`. */
  async scale(job: JobId, count: number): Promise<void> {
    await this.#transport.write({
      method: "POST",
      path: route`/v1/jobs/${job}/scale`,
      body: encodePlain({ count }),
    });
  }

  /** Stops a job. Its tasks may still be ending when this returns. */
  async stop(job: JobId): Promise<void> {
    await this.#transport.write({ method: "POST", path: route`/v1/jobs/${job}/stop` });
  }

  /** Yields the attempts of a job's tasks, newest first. */
  async *allocations(job: JobId): AsyncGenerator<Allocation> {
    yield* this.#transport.list<Allocation>("/v1/allocations", { job: (await this.get(job)).id });
  }

  /** Returns what a task has written so far, as far as it is kept. `allocation` is an id from `allocations`. */
  async output(allocation: number, stream: "stdout" | "stderr" = "stdout"): Promise<string> {
    let text = "";
    for (let offset = 0; ;) {
      const path = withQuery(route`/v1/allocations/${allocation}/logs`, { stream, offset });
      const part = await this.#transport.request<{ text: string; next: number }>({ method: "GET", path });
      if (part.next <= offset) return text;
      text += part.text;
      offset = part.next;
    }
  }
}

checkMethods("jobs", Jobs.prototype);
