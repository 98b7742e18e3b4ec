// Client and worker for clusterd, over its HTTP API.
export { currentCall } from "./ambient.js";
export type { RegisterOptions } from "./bundle.js";
export type { BulkAction, BulkOptions, BulkResult } from "./bulk.js";
export type { Call, Handler } from "./calls.js";
export { Client } from "./client.js";
export type { ClientOptions } from "./client.js";
export type { Mismatch } from "./code/check.js";
export type { Context } from "./code/context.js";
export * from "./code/handles.js";
export type { Codec } from "./coding.js";
export { registerConverter } from "./converters.js";
export type { Converted, Converter } from "./converters.js";
export type { Parameter, ValueType } from "./declarations.js";
export type { RetryOptions, Schema, Step, StepSettings, Task, Workflow } from "./definitions.js";
export type { DirectoryValue } from "./directories.js";
export { Encryption } from "./encryption.js";
export {
  ApiError,
  CancelledError,
  ClusterdError,
  NondeterminismError,
  NonRetryableError,
  ReplayError,
  RequestError,
  RetryableError,
  StepError,
  TimeoutError,
  UnavailableError,
  UnreadableValueError,
  WorkflowError,
} from "./errors.js";
export type { Cause } from "./errors.js";
export type { Emitted, EmittedEvent, EventFilter } from "./events.js";
export type { FileOptions, FileValue } from "./files.js";
export type { RpcOptions, Store, StoreOptions } from "./extensions.js";
export type { JobChange, JobId, Jobs } from "./jobs.js";
export type { Lease, LeaseOptions } from "./lease.js";
export type { Lock, LockOptions } from "./lock.js";
export { eventType, signalType } from "./message-types.js";
export type { EventType, SignalType } from "./message-types.js";
export type { ClientCall, Failure, Middleware, Proceed } from "./middleware.js";
export type {
  InstanceId,
  LinkOptions,
  ListOptions,
  RequestOptions,
  Schedule,
  SignalOptions,
  SignalWithStartOptions,
  Start,
  StartManyOptions,
  StartOptions,
  WaitOptions,
} from "./options.js";
export type { Stream } from "./outbox.js";
export * from "./records.js";
export type { FailedInstance } from "./start-rules.js";
export type { Json } from "./values.js";
export type { WatchOptions } from "./watches.js";
export { Worker } from "./worker.js";
export type { ProcessOptions, WorkerOptions } from "./worker.js";
