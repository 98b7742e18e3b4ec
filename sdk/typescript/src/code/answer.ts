// Brings a workflow function up to date for an activation, and divides its commands into answers.
import { placeCancel } from "./cancellation.js";
import type { Execution } from "./execution.js";
import type { Journal } from "./journal.js";
import type { Command } from "./operations.js";

export const ANSWER_COMMANDS = 2000;
const ANSWER_BYTES = (4 << 20) - 4096;

/** Replays a journal to a new execution, and compares the two. The outcomes after `journal.answered` are new. */
export async function replay(execution: Execution, journal: Journal, until = Infinity): Promise<Execution> {
  await execution.replay(await placeCancel(execution, journal), until);
  execution.endReplay();
  return execution;
}

/** Adds members, given as JSON without braces, to a run that the worker has started. */
export function extend(command: Command, members: string): void {
  command.text = `${command.text.slice(0, -1)},${members}}`;
  command.run = undefined;
}

export function textOf({ text, extras }: Command): string {
  return extras ? `${text.slice(0, -1)}${extras}}` : text;
}

/** Removes as many commands as one answer can hold, and returns that answer. */
export function takeAnswer(execution: Execution, token: string): string {
  const { commands } = execution;
  let count = 0;
  let texts = "";
  for (let bytes = 0; count < commands.length && count < ANSWER_COMMANDS; count++) {
    const { mark } = commands[count]!;
    let text = textOf(commands[count]!);
    if (mark && execution.hasMarks) text = `${text.slice(0, -1)},"mark":${JSON.stringify(mark)}}`;
    bytes += commands.length > 1 ? Buffer.byteLength(text) + 1 : 0; // A single command always fits.
    if (bytes > ANSWER_BYTES && count > 0) break;
    texts += count > 0 ? `,${text}` : text;
  }
  execution.commands = commands.slice(count);
  const hasMore = commands.length > count || execution.holdsBody;
  return `{"token":"${token}","commands":[${texts}]${hasMore ? ',"more":true' : ""}}`;
}
