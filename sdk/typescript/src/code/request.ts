// A signal or a request that a wait has taken, with the means to reply to it.
import { checkOutsideRun } from "../ambient.js";
import { ClusterdError, describe } from "../errors.js";
import { maskJson } from "../secrets.js";
import { checkMethods } from "../signatures.js";
import { encode, packBare, sendableText, unpack } from "../values.js";
import type { Execution } from "./execution.js";
import type { Request } from "./handles.js";
import type { Success } from "./journal.js";
import { valueMembers } from "./members.js";

export class Received<T> implements Request<T> {
  value: T;
  readonly traceparent: string | undefined;
  /** It was queued before the instance moved to this build, so it must not be dropped if it is invalid. */
  readonly strict: boolean;
  readonly #id: Success["request"];
  readonly #execution: Execution;
  #hasReply = false;

  constructor(
    readonly name: string,
    outcome: Success,
    execution: Execution,
  ) {
    this.value = unpack(outcome.value, outcome.types) as T;
    this.traceparent = outcome.traceparent;
    this.strict = outcome.strict === true;
    this.#id = outcome.request;
    this.#execution = execution;
    checkMethods("request", this);
  }

  #send(members: string): void {
    if (this.#hasReply) throw new ClusterdError("this request already has a reply");
    this.#hasReply = true;
    if (this.#id !== undefined) this.#execution.tell("reply", `,"request":${encode(this.#id)}${members}`);
  }

  reply = (value: unknown = null): void => {
    checkOutsideRun("reply()");
    this.#send(valueMembers(this.#execution, "value", value, "the reply"));
  };

  refuse = (message: string, details?: unknown): void => {
    checkOutsideRun("refuse()");
    if (typeof message !== "string" || message === "") throw new TypeError("refuse() needs a message");
    const more = details === undefined ? "" : `,"details":${maskJson(packBare(details, "the details"))}`;
    this.#send(`,"error":${encode(sendableText(message, 4000))}${more}`);
  };

  get hasCaller(): boolean {
    return this.#id !== undefined;
  }

  acceptAsSignal(): void {
    this.#send(',"value":null');
  }

  /** Refuses a value that a schema has not accepted. */
  refuseAsInvalid(error: unknown): void {
    this.#send(`,"error":${encode(describe(error).message)},"type":"TypeError"`);
  }
}
