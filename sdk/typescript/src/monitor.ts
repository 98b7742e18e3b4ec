// Takes a client's requests away from a node that cannot serve them, if another node can.
//
// The duration of a request proves nothing, because it may be a wait. So while a node is in use, the client asks for its
// /v1/health, which needs no rights. It keeps one connection for that, which goes silent together with those of the
// requests when a firewall forgets them. The Python SDK has the same rule in monitor.py.
import { sleep, steadyNow } from "./timers.js";
import type { Node, Transport } from "./transport.js";

const INTERVAL_MS = 500;
const SILENCE_MS = 1000;
const SEARCH_MS = 1500;
const REFUSALS_MAX = 2; // In a row. A single one may be an ordinary election.

const pause = (ms: number) => sleep(ms, undefined, { ref: false });

export class Monitor {
  /** Each function makes a request in progress fail, so that it is repeated elsewhere. */
  readonly requests = new Set<() => void>();
  #used = false;
  #running = false;
  #refusals = 0;
  #reconnectedAt = -Infinity;

  /** `probes` is the same address as `node`, with connections of its own. */
  constructor(
    private readonly transport: Transport,
    private readonly node: Node,
    private readonly probes: Node,
  ) {}

  noteUse(): void {
    this.#used = true;
    if (!this.#running) void this.#run();
  }

  close(): void {
    this.#used = false;
    this.probes.connections.close();
  }

  async #run(): Promise<void> {
    this.#running = true;
    while (this.#used || this.requests.size > 0) {
      this.#used = false;
      await this.#check();
      await pause(INTERVAL_MS);
    }
    this.#running = false;
  }

  /** Whether failures are now those of the connections that it has replaced, and no reason to leave the node. */
  get hasReconnected(): boolean {
    return steadyNow() < this.#reconnectedAt + INTERVAL_MS;
  }

  /** The first question stays open. If its yes still comes first, the client or its own link was slow. */
  async #check(): Promise<void> {
    const { transport, node, probes } = this;
    const answers: Promise<Node>[] = [];
    const ask = (nodes: Node[], ms: number) => {
      for (const one of nodes) {
        const answer = one === probes ? transport.serves(one) : transport.isCandidate(one);
        answers.push(answer.then((serves) => (serves ? one : Promise.reject())));
      }
      return Promise.race([Promise.any(answers).catch(() => false as const), pause(ms)]);
    };
    let found = await ask([probes], SILENCE_MS);
    if (found === false && ++this.#refusals < REFUSALS_MAX) return;
    // After silence the same node is preferred, because it has the calls that were on their way to a worker.
    found ??= await ask([node], INTERVAL_MS);
    const others = transport.nodes.filter((one) => one !== node);
    found ||= await ask(others, SEARCH_MS);
    if (!found) return;
    this.#refusals = 0;
    if (found === node) this.#reconnectedAt = steadyNow();
    if (found !== probes) transport.move(node, found);
  }
}
