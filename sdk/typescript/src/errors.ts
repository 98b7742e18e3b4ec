// The errors of this package.

/** Base class of the errors that the client throws. */
export class ClusterdError extends Error {
  override name = this.constructor.name;
}

/** A node refused a request. `code` is the API's stable error code, such as "not_found". */
export class ApiError extends ClusterdError {
  readonly code: string;

  constructor(
    readonly status: number,
    readonly problem: Record<string, unknown>,
  ) {
    super(String(problem.detail ?? `HTTP status ${status}`));
    this.code = String(problem.code ?? "unknown");
  }
}

/** No node served the request in time. A write may or may not have taken effect. */
export class UnavailableError extends ClusterdError {}

/** The `timeoutMs` of a wait has passed. */
export class TimeoutError extends ClusterdError {}

/** A workflow finished without a result. `state` tells how, for example "failed" or "cancelled". */
export class WorkflowError extends ClusterdError {
  constructor(
    readonly instance: number,
    readonly state: string,
    message?: string | null,
  ) {
    super(`workflow ${instance} ${state}${message ? `: ${message}` : ""}`);
  }
}

/** Throw this in a worker's function to fail the call without further attempts. */
export class NonRetryableError extends Error {
  override name = "NonRetryableError";
}
