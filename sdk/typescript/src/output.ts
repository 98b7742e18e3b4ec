// Prints whatever may contain a value or the text of an error. A node stores what the task of a job prints, so a worker
// with a codec leaves those parts out there.
let isPrivate = false;

export function keepOutputPrivate(): void {
  isPrivate ||= Boolean(process.env.CLUSTERD_BUILD || process.env.CLUSTERD_ALLOCATION);
}

/** `summary` has only names and numbers. `type` is that of an error. */
export function printDetail(summary: string, detail: string, type = ""): void {
  console.error(`${summary}: ${isPrivate ? `${type && `${type} `}(withheld because of the codec)` : detail}`);
}

/** Prints lines of a call's log that do not go to the cluster. */
export function printLog(call: string | number, text: string): void {
  if (isPrivate) printDetail(`the log of workflow ${String(call).split("-")[0]}`, text);
  else process.stderr.write(text);
}
