// What an execution says about the mistakes of its function.
import { label, type Open } from "./operations.js";

export const LOST_VERDICT = "a replay may get another value, because the output of a schema was not recorded: ";
export const IGNORED = "is gone, so the function would now take a signal that it has ignored";
export const OTHER_ARGUMENTS =
  "; a replay must compute the same arguments, so use ctx.now(), ctx.random() and ctx.uuid(), and read other data in a step" +
  "; `workflow retry --force` accepts a recorded difference";
export const NOT_DURABLE =
  "the function awaits something that is not durable, such as a timer, a file or fetch(); use ctx.sleep() to wait, " +
  "and put I/O inside ctx.run()";

export function notIssued(open: Map<number, Open>): string {
  const [waiting] = open.values();
  return `does not issue it${waiting ? `, and waits for ${label(waiting)}` : ""}`;
}
