import { Call, type CallOptions } from "./call.js";
import { ApiError, LeaseholdError, TaskCancelledError, TaskFailedError } from "./errors.js";
import { segment } from "./path.js";
import { Schedules } from "./schedules.js";
import type * as api from "./types.js";

export type { CallOptions, Schedules };

export interface ClientOptions {
  /** How long to retry while the server is unavailable. The default is a minute. */
  retryForMs?: number | undefined;
  /** Allows an http URL other than loopback, for a private network or a service mesh. The token is then sent unencrypted. */
  plainHttp?: boolean | undefined;
}

/** An approval or a denial. It gets status 409 if the request has changed, or the call was decided otherwise or cancelled. */
export interface Decision {
  /** That of the request that the approver was shown. */
  request_digest: string;
  /** Recorded in the audit log with the token's name. Name your own user in it. */
  reason: string;
}

interface Page<T> {
  items: T[];
  next?: string;
}

/** A client of one Leasehold console. It sends only requests that are safe to repeat. */
export class Client {
  readonly #api: string;
  readonly #token: string;
  readonly #retryForMs: number;

  /** The methods for schedules. */
  readonly schedules: Schedules = new Schedules({
    json: (options, path, request) => this.#json(this.#call(options), path, request),
    list: (options, path) => this.#list(path, new URLSearchParams(), options),
  });

  constructor(server: string, token: string, { retryForMs = 60_000, plainHttp }: ClientOptions = {}) {
    const url = URL.canParse(server) ? new URL(server) : undefined;
    if (!url || !["http:", "https:"].includes(url.protocol) || url.href !== url.origin + url.pathname) {
      throw new TypeError("server must be a URL such as https://console.example.org");
    }
    const local = /^(localhost|127(\.\d+){3}|\[::1])$/.test(url.hostname);
    if (url.protocol === "http:" && !local && plainHttp !== true) {
      throw new TypeError("server would get the token unencrypted: use https, or pass plainHttp: true");
    }
    // The error of fetch for an invalid header would quote the token.
    if (!token || !/^[!-~]+$/.test(token.trim())) throw new TypeError("token must be an API token");
    if (!(retryForMs >= 0)) throw new TypeError("retryForMs must be zero or more");
    this.#api = `${url.href.replace(/\/$/, "")}/api/v1`;
    this.#token = token.trim();
    this.#retryForMs = retryForMs;
  }

  /** Creates a task, unless one with the same id and definition exists. */
  async submit(task: api.NewTask, options: CallOptions = {}): Promise<api.CreatedTask> {
    segment("task_id", task.task_id);
    return this.#json(this.#call(options), "/tasks", task);
  }

  /** Returns a task's state without waiting. `cause` says what holds it up. */
  async status(taskId: string, options: CallOptions = {}): Promise<api.TaskResult> {
    return this.#json(this.#call(options), route(taskId, "result"));
  }

  /** Waits until a task has succeeded. Throws TaskFailedError or TaskCancelledError if it ends otherwise. */
  async wait(taskId: string, options: CallOptions = {}): Promise<api.TaskResult> {
    const call = this.#call(options);
    for (;;) {
      const result = await this.#json<api.TaskResult>(call, route(taskId, "result?wait=20s"));
      if (result.status === "succeeded") return result;
      if (result.status === "failed") throw new TaskFailedError(result);
      if (result.status === "cancelled") throw new TaskCancelledError(result);
      if (!isLive(result.status)) throw new LeaseholdError(`unknown status ${result.status}`);
    }
  }

  /** Waits for a published value whose version is not `after`. Returns undefined if the task ends without one. */
  async value(
    taskId: string,
    name: string,
    options: CallOptions & { after?: string | undefined } = {},
  ): Promise<api.PublishedValue | undefined> {
    const call = this.#call(options);
    const after = encodeURIComponent(options.after ?? "");
    const path = route(taskId, `values/${segment("name", name)}?wait=20s&after=${after}`);
    for (;;) {
      const { value, status } = await this.#json<api.TaskValue>(call, path);
      if (value && value.version !== options.after) return value;
      if (!isLive(status)) return undefined;
    }
  }

  /** Yields a task's events up to `end`, and reconnects by itself. `after` is the id of the last event that you have. */
  async *events(
    taskId: string,
    options: CallOptions & { after?: string | undefined } = {},
  ): AsyncGenerator<api.TaskEvent, void> {
    const call = this.#call(options);
    const path = route(taskId, "stream?progress=true&cursor=");
    let cursor = options.after ?? "";
    for (;;) {
      const attempt = new AbortController();
      let failure: unknown = new LeaseholdError("the stream ended early");
      try {
        const url = path + encodeURIComponent(cursor);
        const { body } = await call.limit(attempt, () => this.#send(attempt, url, "text/event-stream"));
        if (!body) return; // 204: the cursor is that of `end`
        call.succeeded();
        const reader = body.pipeThrough(new TextDecoderStream()).getReader();
        for await (const event of parseEvents(() => call.limit(attempt, () => reader.read()))) {
          cursor = event.id;
          yield event;
          if (event.type === "end") return;
        }
      } catch (error) {
        failure = error;
      } finally {
        attempt.abort();
      }
      await call.failed(failure);
    }
  }

  /** Sends a signal. Signals with the same name and key are delivered once. */
  async signal(
    taskId: string,
    signal: api.NewSignal & { key: string },
    options: CallOptions = {},
  ): Promise<api.SentSignal> {
    if (!signal.key) throw new TypeError("key must be given: it makes the signal safe to repeat");
    return this.#json(this.#call(options), route(taskId, "signals"), signal);
  }

  /**
   * Sends a signal that the workflow receives as a request, and returns its reply. `timeoutMs` is a minute by default.
   * A request that has timed out may still be handled. Repeat it with the same key and data to get its reply.
   */
  async request(
    taskId: string,
    request: api.NewSignal & { key: string },
    { timeoutMs = 60_000, signal }: CallOptions = {},
  ): Promise<unknown> {
    const call = this.#call({ timeoutMs, signal });
    const remaining = () => ({ timeoutMs: call.left(), signal });
    const name = await replyName(request.name, request.key);
    await this.signal(taskId, { ...request, data: { data: request.data ?? null, reply_to: name } }, remaining());
    const reply = await this.value(taskId, name, remaining());
    if (!reply) {
      await this.wait(taskId, remaining());
      throw new LeaseholdError(`task ${taskId} has succeeded without a reply`);
    }
    if (reply.masked) throw new LeaseholdError(`the reply of task ${taskId} is not available: ${reply.masked}`);
    return reply.data;
  }

  /** Cancels a task, unless it is cancelled already. One that has succeeded or failed gives an ApiError. */
  async cancel(taskId: string, reason: string, options: CallOptions = {}): Promise<api.CancelledTask> {
    const call = this.#call(options);
    try {
      return await this.#json(call, route(taskId, "cancel"), { reason } satisfies api.Because);
    } catch (error) {
      if (!(error instanceof ApiError) || error.type !== "urn:leasehold:problem:terminal") throw error;
      const { status, run_id } = await this.#json<api.TaskResult>(call, route(taskId, "result"));
      if (status !== "cancelled") throw error;
      return { run_id };
    }
  }

  /**
   * Cancels the unfinished tasks that have all of the `labels`. Their children end with them. A submitter's token needs
   * `cancel=own` and `list=own`. Returns each task's outcome, except those of an attempt whose response was lost.
   */
  async cancelTasks(labels: Record<string, string>, reason: string, options: CallOptions = {}): Promise<api.BulkItem[]> {
    const label = pairs(labels).join(",");
    if (!label) throw new TypeError("labels must not be empty");
    const call = this.#call(options);
    const items: api.BulkItem[] = [];
    for (let cursor = ""; ; ) {
      const batch = await this.#json<Page<api.BulkItem>>(call, "/bulk/cancel", { label, reason, cursor });
      items.push(...batch.items);
      if (!batch.next) return items;
      cursor = batch.next;
    }
  }

  /** Yields the tasks that have all of the `labels`, newest first. A submitter's token needs `list=own`, and gets only its own. */
  tasks(options: CallOptions & { labels?: Record<string, string> | undefined } = {}): AsyncGenerator<api.TaskView, void> {
    const query = new URLSearchParams();
    for (const label of pairs(options.labels ?? {})) query.append("label", label);
    return this.#list("/tasks", query, options);
  }

  /** Yields the calls that wait for approval, with their requests, newest first. The token needs the role viewer. */
  approvals(options: CallOptions & { tool?: string | undefined } = {}): AsyncGenerator<api.Approval, void> {
    return this.#list("/inbox/approvals", new URLSearchParams({ tool: options.tool ?? "" }), options);
  }

  /** Lets a call be sent once, within 24 hours. This is safe to repeat. The token needs the role operator. */
  async approve(operationId: string, { request_digest, reason }: Decision, options: CallOptions = {}): Promise<void> {
    const path = `/operations/${segment("operationId", operationId)}/approve`;
    await this.#json(this.#call(options), path, { request_digest, reason, idempotent: true, valid_for: "24h" });
  }

  /** Cancels a call that waits for approval. This is safe to repeat. The token needs the role operator. */
  async deny(operationId: string, { request_digest, reason }: Decision, options: CallOptions = {}): Promise<void> {
    const path = `/operations/${segment("operationId", operationId)}/deny`;
    await this.#json(this.#call(options), path, { request_digest, reason, idempotent: true });
  }

  async *#list<T>(path: string, query: URLSearchParams, options: CallOptions): AsyncGenerator<T, void> {
    const call = this.#call(options);
    for (;;) {
      const page = await this.#json<Page<T>>(call, `${path}?${query.toString()}`);
      yield* page.items;
      if (!page.next) return;
      query.set("cursor", page.next);
    }
  }

  #call(options: CallOptions): Call {
    return new Call(this.#retryForMs, options);
  }

  async #json<T>(call: Call, path: string, request?: object): Promise<T> {
    const body = request && JSON.stringify(request, finite);
    for (;;) {
      const attempt = new AbortController();
      try {
        const response = await call.limit(attempt, () => this.#send(attempt, path, "application/json", body));
        const result = (await call.limit(attempt, () => response.json())) as T;
        call.succeeded();
        return result;
      } catch (error) {
        await call.failed(error);
      }
    }
  }

  async #send({ signal }: AbortController, path: string, accept: string, body?: string): Promise<Response> {
    const response = await fetch(this.#api + path, {
      method: body ? "POST" : "GET",
      headers: { Authorization: `Bearer ${this.#token}`, Accept: accept, "Content-Type": "application/json" },
      redirect: "manual",
      body,
      signal,
    });
    const type = response.headers.get("Content-Type") ?? "";
    if (response.status === 204 || (response.ok && type.startsWith(accept))) return response;
    const text = await response.text();
    const problem = type.startsWith("application/problem+json") ? (JSON.parse(text) as api.ErrorModel) : {};
    throw new ApiError(response.status, problem);
  }
}

/** The server writes each event, with its id, on one data line. A line that was cut off is dropped. */
async function* parseEvents(read: () => Promise<ReadableStreamReadResult<string>>): AsyncGenerator<api.TaskEvent> {
  let partial = "";
  for (let chunk = await read(); !chunk.done; chunk = await read()) {
    const lines = chunk.value.split("\n");
    lines[0] = partial + (lines[0] ?? "");
    partial = lines.pop() ?? "";
    for (const line of lines) {
      if (line.startsWith("data:")) yield JSON.parse(line.slice(5)) as api.TaskEvent;
    }
  }
}

/** The Go and Python clients derive the same name. */
async function replyName(signal: string, key: string): Promise<string> {
  const digest = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(`${signal}/${key}`));
  return `reply.${Array.from(new Uint8Array(digest, 0, 16), (byte) => byte.toString(16).padStart(2, "0")).join("")}`;
}

function isLive(status: api.RunStatus): boolean {
  return status === "pending" || status === "running";
}

function route(taskId: string, rest: string): string {
  return `/tasks/${segment("taskId", taskId)}/${rest}`;
}

function pairs(labels: Record<string, string>): string[] {
  return Object.entries(labels).map(([key, value]) => `${key}=${value}`);
}

/** JSON.stringify would send an amount of NaN as null. */
function finite(key: string, value: unknown): unknown {
  if (typeof value === "number" && !Number.isFinite(value)) throw new TypeError(`${key} must be a finite number`);
  return value;
}
