// A worker that reports the final failures of its steps and workflows to Sentry.
import * as Sentry from "@sentry/node";
import { Worker } from "clusterd";

Sentry.init(); // reads SENTRY_DSN

function failed({ error, name, instance, willRetry }) {
  if (willRetry) return;
  Sentry.captureException(error, { tags: { name, instance: String(instance) } });
  return Sentry.flush(); // A worker that is about to exit waits for this.
}

export const worker = new Worker({ middleware: [{ failed }] });
