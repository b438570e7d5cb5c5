// A consumer of the queue "receipts". A database error ends the process: run it under a supervisor.
import { hostname } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import pg from "pg";

const QUEUE = "receipts";
const LABEL = `${hostname()}:${process.pid}`;
const CONCURRENCY = setting("CONCURRENCY", 4);
const POLL_MS = setting("POLL_MS", 1000);
const DRAIN_MS = setting("DRAIN_MS", 20000);

function setting(name, fallback) {
  const value = Number(process.env[name] ?? fallback);
  if (!Number.isInteger(value) || value < 1) throw new Error(`${name} must be a positive integer`);
  return value;
}

// Replace this with your work. It must stop when the signal aborts.
async function sendReceipt({ order_id, seconds = 0 }, signal) {
  if (!Number.isInteger(order_id)) throw new Error("order_id must be an integer");
  console.log(`sending receipt ${order_id}`);
  await sleep(seconds * 1000, undefined, { signal });
  return { sent: order_id };
}

const config = { connectionString: process.env.PGQ_DSN, query_timeout: 15000 };
const pool = new pg.Pool(config); // heartbeats, settle calls and sweeps
const session = new pg.Client(config); // claims; the wait_* functions need one session
const listener = new pg.Client(config);
const running = new Map(); // the promise of each job, by its AbortController
const held = new Set(); // the running jobs
let channel;
let notified = false; // since the last call of wait_advice
let advice = { pollMs: null, ends: 0 };
let stopping = false;
let wake = () => {};

async function value(db, text, ...values) {
  return (await db.query({ text, values, rowMode: "array" })).rows[0][0];
}

// Renews the lease until the job ends, and aborts the job if the lease is lost or runs out.
async function renew(job, sentAt, controller) {
  const { signal } = controller;
  while (!signal.aborted) {
    const left = sentAt + job.lease_ms - performance.now();
    const expiry = setTimeout(() => controller.abort(), left);
    if (await sleep(left / 3, true, { signal }).catch(() => false)) {
      sentAt = performance.now();
      const sql = "select outcome from pgq_sql.heartbeat($1, $2)";
      if ((await value(pool, sql, job.job_id, job.token)) !== "extended") controller.abort();
    }
    clearTimeout(expiry);
  }
}

async function run(job, sentAt, controller) {
  const renewing = renew(job, sentAt, controller);
  const lease = [job.job_id, job.token]; // bigints arrive as strings; keep them so
  let call;
  let succeeded = false;
  try {
    const result = await sendReceipt(job.payload, controller.signal);
    call = ["select pgq_sql.ack($1, $2, $3)", ...lease, JSON.stringify(result)];
    succeeded = true;
  } catch (error) {
    call = controller.signal.aborted
      ? ["select pgq_sql.release($1, $2)", ...lease]
      : ["select pgq_sql.retry($1, $2, $3)", ...lease, String(error).replaceAll("\0", "\uFFFD")];
  }
  controller.abort();
  await renewing;
  const outcome = await value(pool, ...call).catch((error) => {
    if (!succeeded || !/^(22|JQ007)/.test(error.code)) throw error;
    console.log(`job ${job.job_id}: result not stored: ${error.message}`);
    return value(pool, "select pgq_sql.ack($1, $2)", ...lease);
  });
  console.log(`job ${job.job_id}: ${outcome}`);
  running.delete(controller);
  held.delete(job);
  wake();
}

// Claims and starts up to n jobs, and returns their number. A timer accepts at most 2^31 - 1 ms.
async function claim(n) {
  const sentAt = performance.now();
  const { rows } = await session.query(
    `select job_id, token, payload,
       least(extract(epoch from lease_until - observed_at) * 1000, 2e9)::integer as lease_ms
     from pgq_sql.claim($1, $2, $3)`,
    [QUEUE, LABEL, n],
  );
  for (const job of rows) {
    const controller = new AbortController();
    held.add(job);
    running.set(controller, run(job, sentAt, controller));
  }
  return rows.length;
}

// Consumers take turns to sweep, about once a minute in all. A sweep truncates expired history.
async function sweep(signal) {
  while (!signal.aborted) {
    const pause = await value(pool, "select date_part('epoch', pgq_sql.reserve_sweep())");
    if (pause === 0) await pool.query("select pgq_sql.sweep()");
    else await sleep(pause * 1000, undefined, { signal }).catch(() => {});
  }
}

// Asks producers to notify. A queue that was dropped and created again has a new channel.
async function waitBegin() {
  const current = await value(session, "select pgq_sql.wait_begin($1)", QUEUE);
  if (current !== channel) await listener.query(`listen ${listener.escapeIdentifier(current)}`);
  channel = current;
}

// Asks whether to poll, which is better while notifications slow down the producers' commits.
async function updateAdvice() {
  if (!(notified || advice.pollMs) || performance.now() < advice.ends) return;
  notified = false;
  const [row] = (await session.query("select poll_ms, valid_ms from pgq_sql.wait_advice()")).rows;
  advice = { pollMs: row.poll_ms, ends: performance.now() + row.valid_ms };
}

const claimDelay = (maxMs) => value(session, "select pgq_sql.claim_delay_ms($1, $2)", QUEUE, maxMs);

await Promise.all([session.connect(), listener.connect()]);
listener.on("notification", () => {
  notified = true;
  wake();
});
await waitBegin();
for (const name of ["SIGINT", "SIGTERM"]) {
  process.once(name, () => {
    stopping = true;
    wake();
  });
}

const sweeper = new AbortController();
const sweeping = sweep(sweeper.signal);

let idle = true;
while (!stopping) {
  // Created before the claim, so that a notification during the claim ends the sleep.
  const woken = new Promise((resolve) => (wake = resolve));
  await updateAdvice();
  if (running.size === CONCURRENCY) {
    await woken;
  } else if (await claim(CONCURRENCY - running.size)) {
    if (idle) await value(session, "select pgq_sql.wait_end($1)", QUEUE);
    idle = false;
  } else if (advice.pollMs) {
    if (idle) await value(session, "select pgq_sql.wait_end($1)", QUEUE);
    idle = false;
    await sleep(await claimDelay(advice.pollMs));
  } else if (!idle) {
    await waitBegin();
    idle = true; // claim again: a job committed before wait_begin sent no notification
  } else {
    const timer = setTimeout(wake, await claimDelay(POLL_MS));
    await woken;
    clearTimeout(timer);
  }
}

sweeper.abort();
setTimeout(() => running.forEach((_, controller) => controller.abort()), DRAIN_MS).unref();
// A SIGKILL from now on is no crash of these jobs.
const leases = ["job_id", "token"].map((name) => Array.from(held, (job) => job[name]));
await pool
  .query("select pgq_sql.announce_stop($1, $2)", leases)
  .catch((error) => console.error(`could not announce the stop: ${error.message}`));
await Promise.all([session.end(), listener.end(), sweeping, ...running.values()]);
await pool.end();
