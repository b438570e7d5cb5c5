// Runs a Node.js library's producer or worker. The arguments and output are those of worker_main.py,
// and for the role `handle` those of handlers_main.py.
import { writeSync } from "node:fs";
import { createInterface } from "node:readline";

const [name, connectionString, role, argument] = process.argv.slice(2);
const now = () => Number(process.hrtime.bigint()) / 1e9;
const last = Number(argument);
let calls = 0;

function handler() {
  if (++calls === last || (calls === 1 && role === "drain") || role === "wait") writeSync(1, `${now()}\n`);
}

async function produce(one, many) {
  for await (const line of createInterface({ input: process.stdin })) {
    const payloads = Array.from({ length: Number(line) }, () => JSON.parse(argument));
    const start = now();
    await (payloads.length === 1 ? one(payloads[0]) : many(payloads));
    writeSync(1, `${start}\n${now()}\n`);
  }
}

async function graphileWorker() {
  const { Logger, makeWorkerUtils, run } = await import("graphile-worker");
  const logger = new Logger(() => (level, message) => level === "error" && console.error(message));
  if (role === "produce") {
    const utils = await makeWorkerUtils({ connectionString, logger });
    await utils.migrate();
    return produce(
      (payload) => utils.addJob("bench", payload),
      (payloads) => utils.addJobs(payloads.map((payload) => ({ identifier: "bench", payload }))),
    );
  }
  const tuned = {
    concurrentJobs: 24,
    maxPoolSize: 25,
    localQueue: { size: 500 },
    completeJobBatchDelay: 0,
    failJobBatchDelay: 0,
  };
  const preset = { worker: role === "drain" ? tuned : {} };
  await run({ connectionString, logger, preset, taskList: { bench: handler } });
}

async function pgBoss() {
  const { PgBoss } = await import("pg-boss");
  const boss = new PgBoss({ connectionString, useListenNotify: role === "wait" });
  await boss.start();
  if (role === "produce") {
    await boss.createQueue("bench", { notify: true });
    return produce(
      (data) => boss.send("bench", data),
      (payloads) => boss.insert("bench", payloads.map((data) => ({ data }))),
    );
  }
  const tuned = { batchSize: 5000, localConcurrency: 4, burstWhenBatchFull: true, pollingIntervalSeconds: 0.5 };
  if (role === "handle") writeSync(1, `${now()}\n`);
  await boss.work("bench", role === "wait" ? {} : tuned, async (jobs) => jobs.forEach(handler));
}

await (name === "pg-boss" ? pgBoss() : graphileWorker());
