// Reports how the present schema of a value differs from the one that made its recorded output. The function gets
// the recorded data if that still has the schema's type, and is blocked otherwise.
import { describe } from "../errors.js";
import { lostMember, NO_OUTPUT, renamedMember, unknownMember } from "./comparison.js";
import { findDifferences, type Difference } from "./differences.js";
import type { Execution } from "./execution.js";
import { withArrays } from "./verdicts.js";

interface Change {
  what: string;
  /** The schema's input, and its recorded and its present output. */
  given: unknown;
  kept: unknown;
  output: unknown;
  /** Why the present schema refuses the input, if it does. */
  issues: readonly object[];
  failure: { error: unknown } | undefined;
  /** The paths that the present schema reads, also from an input that lacks one of them. */
  read: () => Set<string>;
  probe: (without: string) => Set<string>;
}

export function noteRenamed(execution: Execution, what: string, renamed: string | undefined): void {
  if (renamed && (execution.trial || execution.doubts)) execution.block("error", `the schema of ${what} ${renamed}`);
  else if (renamed) execution.warn(`the schema of ${what} ${renamed}`, false);
}

/** The arguments of a restart have no verdict yet, and an older build may not know one of their fields. */
export function noteUnknown(execution: Execution, what: string, given: unknown, output: unknown, read: Change["read"]) {
  const lost = unknownMember(given, output, read)?.slice(1);
  const advice = "`workflow move --force` accepts that";
  if (lost) execution.block("error", `the older schema of ${what} would lose the recorded field ${lost}; ${advice}`);
}

export function noteDifferences(execution: Execution, what: string, differences: Difference[]): void {
  for (const { text, fails } of differences) {
    const message = `the schema of ${what} ${text}`;
    if (fails) return execution.block("error", message);
    execution.notes?.push(message);
    execution.warn(message, false);
  }
}

export function reportChange(execution: Execution, change: Change, hasOtherFields: boolean): void {
  const { what, issues, failure, read, probe } = change;
  const [given, kept, output] = [change.given, change.kept, change.output].map((value) => withArrays(value));
  const result = failure ? { issues } : { output };
  const differences = findDifferences(given, kept, result, hasOtherFields, read, (path) => probe(path).has(path));
  if (!hasOtherFields) return noteDifferences(execution, what, differences);
  const lost = execution.trial ? lostMember(given, kept, output) : undefined;
  const renamed = renamedMember(given, failure ? NO_OUTPUT : output, kept, read);
  if (lost) execution.block("error", `the schema of ${what} no longer has the recorded field ${lost.slice(1)}`);
  else if (renamed) execution.block("error", `the schema of ${what} ${renamed}`);
  else noteDifferences(execution, what, differences);
  if (!failure || lost || renamed || differences.some(({ fails }) => fails)) return;
  const why = describe(failure.error).message;
  execution.block("error", `the schema of ${what} has other fields, but cannot give their defaults: ${why}`);
}
