// test/clients runs this after client.test.ts, with an operator's token and a submitter's.
import assert from "node:assert/strict";
import { test } from "node:test";

import { Client, type Approval } from "leasehold";

const { SERVER = "", LOSSY_SERVER = "", TOKEN = "", SUBMITTER_TOKEN = "" } = process.env;
const client = new Client(SERVER, TOKEN);
const lossy = new Client(LOSSY_SERVER, TOKEN);
const limit = { timeoutMs: 60_000 };

async function hold(id: string): Promise<Approval> {
  const step = { id: "pay", tool: "refund", request: { id } };
  await client.submit({ task_id: id, workflow: "plan", input: { steps: [step] } });
  for await (const event of client.events(id, limit)) if (event.cause === "approval") break;
  assert.ok((await client.approvals({ tool: "other" }).next()).done);
  const first = await client.approvals({ tool: "refund" }).next();
  assert.ok(!first.done);
  assert.deepEqual(first.value.request, { id });
  return first.value;
}

await test("an approval survives a lost response", async () => {
  const { operation_id, request_digest } = await hold("approved");
  await assert.rejects(lossy.approve(operation_id, { request_digest: "another", reason: "checked" }), { status: 409 });
  await lossy.approve(operation_id, { request_digest, reason: "checked" });
  await client.wait("approved", limit);
});

await test("a denial survives a lost response", async () => {
  const { operation_id, request_digest } = await hold("denied");
  await lossy.deny(operation_id, { request_digest, reason: "no receipt" });
  await assert.rejects(client.wait("denied", limit), { code: "denied" });
});

await test("tasks are listed across pages", async () => {
  const ids = Array.from({ length: 51 }, (_, n) => `listed-${String(n)}`);
  const labels = { batch: "a" };
  for (const task_id of ids) await client.submit({ task_id, workflow: "refund", queue: "idle", labels });
  const listed = [];
  for await (const task of client.tasks({ labels })) listed.unshift(task.task_id);
  assert.deepEqual(listed, ids);
});

await test("a submitter manages only its own schedules", async () => {
  const own = new Client(LOSSY_SERVER, SUBMITTER_TOKEN).schedules;
  const definition = { cron: "@yearly", task: { workflow: "refund", queue: "idle" } };
  await client.schedules.create({ name: "staff", ...definition });
  await own.create({ name: "own", jitter: "1h", ...definition });
  await assert.rejects(own.create({ name: "staff", ...definition }), { status: 409 });
  await own.update("own", { overlap: "skip" });
  await own.pause("own");
  const listed = [];
  for await (const s of own.list()) listed.push([s.name, s.state, s.overlap, s.jitter_ms]);
  assert.deepEqual(listed, [["own", "paused", "skip", 3_600_000]]);
  await own.resume("own");
  assert.equal((await own.get("own")).state, "active");
  assert.equal((await own.trigger("own", "k")).task_id, "schedule/own/trigger/k");
  await assert.rejects(own.pause("staff"), { status: 404 });
  assert.equal(await own.delete("staff"), false);
  await own.delete("own");
  await assert.rejects(client.schedules.get("own"), { status: 404 });
  assert.equal(await client.schedules.delete("staff"), true);
});

await test("a submitter cancels its tasks across batches", async () => {
  const own = new Client(SERVER, SUBMITTER_TOKEN);
  const ids = Array.from({ length: 201 }, (_, n) => `own-${String(n)}`);
  const task = { workflow: "refund", queue: "idle", labels: { batch: "b" } };
  await client.submit({ task_id: "foreign", ...task });
  for (const task_id of ids) await own.submit({ task_id, ...task });
  await assert.rejects(own.cancelTasks({}, "all"), TypeError);
  const items = await own.cancelTasks(task.labels, "withdrawn");
  assert.deepEqual(items.map((item) => item.task_id).reverse(), ids);
  for await (const { status } of own.tasks({ labels: task.labels })) assert.equal(status, "cancelled");
  assert.equal((await client.status("foreign")).status, "pending");
});

await test("a request is handled once and gets its own reply", async () => {
  const start = { task_id: "chat", workflow: "chat", input: 0 };
  const say = (key: string, data: string) => lossy.request("chat", { name: "say", key, data, start });
  assert.deepEqual([await say("ü/1", "hello"), await say("2", "more"), await say("ü/1", "hello")], ["1 hello", "2 more", "1 hello"]);
  const long = "<".repeat(128 << 10);
  assert.equal(await say("long", long), `3 ${long}`);
  await assert.rejects(client.request("chat", { name: "unread", key: "3" }, { timeoutMs: 200 }), { name: "TimedOutError" });
  await assert.rejects(say("end", ""), /succeeded without a reply/);
});
