import type { ErrorModel, FailureCode, TaskResult } from "./types.js";

/** The base of this package's errors. An invalid argument is a TypeError. */
export class LeaseholdError extends Error {
  override name = this.constructor.name;
}

/** The server refused the request. Decide by `type` or `status`, not by the message. */
export class ApiError extends LeaseholdError {
  readonly type: NonNullable<ErrorModel["type"]>;

  constructor(
    readonly status: number,
    readonly problem: ErrorModel,
  ) {
    const fields = (problem.errors ?? []).map((e) => `; ${e.location ?? ""}: ${e.message ?? ""}`);
    super(`HTTP ${String(status)}: ${problem.detail ?? "not a response of the API"}${fields.join("")}`);
    this.type = problem.type ?? "about:blank";
  }
}

/** Every attempt failed for `retryForMs`. A write may have been applied, and is safe to repeat. */
export class UnavailableError extends LeaseholdError {}

/** `timeoutMs` has passed. The task continues. A write may have been applied, and is safe to repeat. */
export class TimedOutError extends LeaseholdError {}

/** The task has failed. */
export class TaskFailedError extends LeaseholdError {
  readonly code: FailureCode | undefined;

  constructor(readonly result: TaskResult) {
    super(`task ${result.task_id} failed: ${JSON.stringify(result.failure ?? null)}`);
    this.code = result.failure_code;
  }
}

/** The task was cancelled. */
export class TaskCancelledError extends LeaseholdError {
  constructor(readonly result: TaskResult) {
    super(`task ${result.task_id} was cancelled`);
  }
}
