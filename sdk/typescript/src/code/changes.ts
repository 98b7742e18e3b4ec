// Reports how the present schema of a value differs from the one that made its recorded output. A replay only warns,
// whereas `check` and a trial block the function for a loss.
import { describe } from "../errors.js";
import { lostMember, NO_OUTPUT, renamedMember } from "./comparison.js";
import { findDifferences, type Difference } from "./differences.js";
import type { Execution } from "./execution.js";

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

export function noteDifferences(execution: Execution, what: string, differences: Difference[]): void {
  for (const { text, fails } of differences) {
    const message = `the schema of ${what} ${text}`;
    if (fails && (execution.notes || execution.trial)) return execution.block("error", message);
    execution.notes?.push(message);
    execution.warn(message, false);
  }
}

export function reportChange(execution: Execution, change: Change, hasOtherFields: boolean): void {
  const { what, given, kept, output, issues, failure, read, probe } = change;
  const result = failure ? { issues } : { output };
  const differences = findDifferences(given, kept, result, hasOtherFields, read, (path) => probe(path).has(path));
  if (!hasOtherFields) return noteDifferences(execution, what, differences);
  const lost = execution.trial ? lostMember(given, kept, output) : undefined;
  const renamed = renamedMember(given, failure ? NO_OUTPUT : output, kept, read);
  if (lost) execution.block("error", `the schema of ${what} no longer has the recorded field ${lost.slice(1)}`);
  else if (renamed) noteRenamed(execution, what, renamed);
  else noteDifferences(execution, what, differences);
  if (!failure) return;
  const text = `new fields may be missing, because the schema now finds ${describe(failure.error).message}`;
  if (!renamed && differences.length === 0) execution.notes?.push(text);
  execution.warn(text, false);
}
