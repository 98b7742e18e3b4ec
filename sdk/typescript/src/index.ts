// Client and worker for clusterd, over its HTTP API.
export type { Call, Handler } from "./calls.js";
export { Client } from "./client.js";
export type { ClientOptions, Definition, Entry, HistoryEvent, Instance, StartOptions, WaitOptions } from "./client.js";
export { ApiError, ClusterdError, NonRetryableError, TimeoutError, UnavailableError, WorkflowError } from "./errors.js";
export type { FileValue } from "./files.js";
export type { Lock, LockOptions } from "./lock.js";
export { Worker } from "./worker.js";
export type { WorkerOptions } from "./worker.js";
