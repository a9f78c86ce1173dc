import type { CallOptions } from "./call.js";
import { ApiError } from "./errors.js";
import { segment } from "./path.js";
import type * as api from "./types.js";

/** Sends a client's requests, with its retries. */
interface Transport {
  json<T>(options: CallOptions, path: string, request?: object): Promise<T>;
  list<T>(options: CallOptions, path: string): AsyncGenerator<T, void>;
}

/** `reason` is recorded in the audit log. */
type ChangeOptions = CallOptions & { reason?: string | undefined };

/** The type of `Client.schedules`. A submitter's token needs `schedules=own`, and finds only its own schedules. */
export class Schedules {
  readonly #transport: Transport;

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /** Creates a schedule. The status is 409 if the name is not yours, or has another definition and `replace` is not set. */
  async create(schedule: api.NewSchedule, options: CallOptions = {}): Promise<api.Done> {
    return this.#transport.json(options, "/schedules", schedule);
  }

  /** Yields the schedules without their input, newest first. */
  list(options: CallOptions = {}): AsyncGenerator<api.ScheduleView, void> {
    return this.#transport.list(options, "/schedules");
  }

  /** Returns a schedule's definition, state and last task. */
  async get(name: string, options: CallOptions = {}): Promise<api.ScheduleView> {
    return this.#transport.json(options, route(name));
  }

  /** Changes the given fields in place. A `task` replaces the whole template. */
  async update(name: string, update: api.ScheduleUpdate, options: CallOptions = {}): Promise<api.Done> {
    return this.#transport.json(options, `${route(name)}/update`, update);
  }

  /** Creates the schedule's task now, once for each `key`. The status is 409 if the overlap policy forbids that. */
  async trigger(name: string, key: string, options: ChangeOptions = {}): Promise<api.TriggeredTask> {
    return this.#transport.json(options, `${route(name)}/trigger`, { key, reason: options.reason });
  }

  /** Stops a schedule from creating tasks. */
  async pause(name: string, options: ChangeOptions = {}): Promise<void> {
    await this.#change(name, "pause", options);
  }

  /** Continues a paused schedule at its next future tick. */
  async resume(name: string, options: ChangeOptions = {}): Promise<void> {
    await this.#change(name, "resume", options);
  }

  /**
   * Deletes a schedule, if it exists. Its tasks go on. Returns false if you have no such schedule, which may be because
   * of an attempt whose response was lost.
   */
  async delete(name: string, options: ChangeOptions = {}): Promise<boolean> {
    try {
      await this.#change(name, "delete", options);
      return true;
    } catch (error) {
      if (error instanceof ApiError && error.type === "urn:leasehold:problem:not-found") return false;
      throw error;
    }
  }

  async #change(name: string, verb: "pause" | "resume" | "delete", options: ChangeOptions): Promise<void> {
    await this.#transport.json(options, `${route(name)}/${verb}`, { reason: options.reason });
  }
}

function route(name: string): string {
  return `/schedules/${segment("name", name)}`;
}
