import { ApiError, TimedOutError, UnavailableError } from "./errors.js";

/** Longer than a long poll (20 s), and than the pause between a stream's keep-alives (15 s). */
const SILENCE_MS = 40_000;

export interface CallOptions {
  /** Limits the whole call, with its retries. By default there is no limit. */
  timeoutMs?: number | undefined;
  /** Ends the call, which then throws the signal's reason. The task continues. */
  signal?: AbortSignal | undefined;
}

/** The deadline and the retries of one method call. */
export class Call {
  readonly #deadline: number;
  readonly #signal: AbortSignal | undefined;
  #outage: { since: number; pauseMs: number; cause: unknown } | undefined;

  constructor(
    private readonly retryForMs: number,
    { timeoutMs = Infinity, signal }: CallOptions,
  ) {
    if (!(timeoutMs >= 0)) throw new TypeError("timeoutMs must be zero or more");
    this.#deadline = performance.now() + timeoutMs;
    this.#signal = signal;
  }

  /** Returns the milliseconds that are left, and throws if the call is over. */
  left(): number {
    this.#signal?.throwIfAborted();
    const left = this.#deadline - performance.now();
    if (left <= 0) throw new TimedOutError("the timeout has passed", { cause: this.#outage?.cause });
    return left;
  }

  /** Runs work, and aborts the attempt if that takes too long or the call ends. */
  async limit<T>(attempt: AbortController, work: () => Promise<T>, ms = SILENCE_MS): Promise<T> {
    const abort = () => {
      attempt.abort();
    };
    const timer = setTimeout(abort, Math.min(ms, this.left()));
    this.#signal?.addEventListener("abort", abort);
    try {
      return await work();
    } finally {
      clearTimeout(timer);
      this.#signal?.removeEventListener("abort", abort);
    }
  }

  succeeded(): void {
    this.#outage = undefined;
  }

  /** Pauses before the next attempt, or throws if there must be none. */
  async failed(cause: unknown): Promise<void> {
    if (cause instanceof ApiError && cause.status < 500 && cause.status !== 429) throw cause;
    this.left();
    const { since, pauseMs } = this.#outage ?? { since: performance.now(), pauseMs: 100 };
    if (performance.now() - since >= this.retryForMs) {
      throw new UnavailableError(`the server is unavailable: ${String(cause)}`, { cause });
    }
    this.#outage = { since, pauseMs: Math.min(2 * pauseMs, 5000), cause };
    const pause = new AbortController();
    const over = new Promise((resolve) => {
      pause.signal.addEventListener("abort", resolve);
    });
    await this.limit(pause, () => over, pauseMs * (0.5 + Math.random() / 2));
  }
}
