// Surrounds the calls of a worker with its Coder. A call without encoded values takes no extra turn of the event loop.
import { failed, resultMembers, type Assignment, type Finish, type Release, type Result } from "./calls.js";
import { findEncoded, type Coder } from "./coding.js";
import { describe, UnavailableError } from "./errors.js";
import { messageOf, packedIn } from "./packed.js";
import { decode, encodePlain, mayBeEncoded, sendableText } from "./values.js";

export function blocked(reason: string, message: string): string {
  return encodePlain({ blocked: { reason, message: sendableText(message, 4000) } });
}

export function undecodable(why: string): string {
  return blocked(
    "error",
    `${why}. Even a cancellation needs a worker that can decode it; \`workflow terminate\` needs none`,
  );
}

async function seal(coder: Coder, result: Result, isAnswer: boolean): Promise<Result> {
  if (typeof result === "string" && isAnswer) return encodePlain(await coder.seal(decode(result) as never));
  if (typeof result === "string") return packedIn(await coder.seal(messageOf("output", result)), "output");
  const { error, details } = await coder.seal(decode(`{${resultMembers(result)}}`) as never);
  if (error === result.message && !coder.codec) return result;
  const extras = details === undefined ? "" : `,"details":${encodePlain(details)}`;
  return { ...result, message: error as string, traceback: "", extras };
}

/** Calls `start` when the input of the call is decoded, and `finish` when its result is encoded. */
export function serveCoded(
  coder: Coder,
  assignment: Assignment,
  isFunction: boolean,
  start: (finish: Finish) => Release,
  finish: Finish,
): Release {
  const { input, args_types } = assignment;
  const isAnswer = isFunction && "activation" in (input as object);
  let isReleased = false;
  let release: Release | undefined;
  // It outlasts an outage, so that no step has to run again.
  const finishSealed = (result: Result): void => {
    if (!coder.changes(typeof result === "string" ? result : (result.extras ?? ""))) return finish(result);
    seal(coder, result, isAnswer).then(finish, (error: unknown) => {
      if (error instanceof UnavailableError && !isReleased) return finishSealed(result);
      const message = `cannot encode a value: ${describe(error).message}`;
      finish(isAnswer ? blocked("error", message) : failed(message, !(error instanceof RangeError)));
    });
  };
  const step = { args: input, args_types };
  const message = isFunction ? (input as object) : step;
  const startOpened = () => {
    assignment.args_types = step.args_types;
    release = start(finishSealed);
  };
  if (!mayBeEncoded() || findEncoded(message).length === 0) release = start(finishSealed);
  else
    coder.open(message).then(
      () => isReleased || startOpened(),
      // The cluster counts no retry for this type.
      ({ message }: Error) => finish(isAnswer ? undecodable(message) : failed(message, true, "UnreadableValueError")),
    );
  return (isTaken) => ((isReleased = true), release?.(isTaken));
}
