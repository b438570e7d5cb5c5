"""The scenarios, their rows in the report, and their targets."""

from __future__ import annotations

from dataclasses import replace
from functools import partial

from bench.harness.contenders import (
    HEADERS,
    claim,
    enqueue,
    enqueue_many,
    lifecycle,
    read,
    send,
    send_batch,
    settle_and_claim,
    unlogged,
)
from bench.harness.pgbench import Load
from bench.harness.scenario import Row, Scenario
from bench.harness.workers import PEERS, WORKERS
from bench.scenarios import (
    bare_insert,
    claimers,
    disk,
    handlers,
    libraries,
    life,
    processes,
    resources,
    router,
    sql,
    steps,
    tasks,
    task_cpu,
    task_processes,
    transfer,
    waiting,
    web,
)


def _pair(name: str, row: Row, ours: Load, theirs: Load, *, long: bool = False) -> Scenario:
    loads = {row.ours: ours, row.against: theirs}
    return Scenario(name, partial(sql.throughput, loads), [row], long=long)


ENQUEUES = {
    "bare": enqueue(),
    "headers": enqueue(f", headers => {HEADERS}"),
    "delay": enqueue(", delay => '60 s'"),
    "priority": enqueue(", priority => 5"),
    "dedup": enqueue(", dedup_key => random()::text"),
    "pgmq": send(),
    "pgmq, headers": send(f", {HEADERS}"),
    "pgmq, delay": send(", 60"),
    "pgmq, all arguments": send(", null, clock_timestamp()"),
}
TEN_KEYS = ", dedup_keys => '{a,b,c,d,e,f,g,h,i,j}'"
TEN_GROUPS = ", group_keys => '{a,b,c,d,e,f,g,h,i,j}'"
HELD = {
    "plain": lifecycle(enqueue_many(10), claim(10)),
    "rate_limit": lifecycle(
        enqueue_many(10), claim(10, ", rate_limit => 10000, rate_interval => '100 ms'")
    ),
    "max_running": lifecycle(enqueue_many(10), claim(10, ", max_running => 100")),
    "rates of ten groups": lifecycle(enqueue_many(10, TEN_GROUPS), claim(10, sql.GROUP_RATE)),
    "ten reused dedup keys": lifecycle(enqueue_many(10, TEN_KEYS), claim(10)),
}
# Only one session claims, and the groups take turns. Otherwise claims can return short batches.
GROUP_KEYS = """, group_keys => array(
    select mod((select coalesce(max(id), 0) from pgq_sql.job) + n, 10000)::text
    from generate_series(1, 1000) n)"""
LIFECYCLES = {
    "pgq_sql": lifecycle(enqueue_many(100), claim(100)),
    "pgmq": lifecycle(send_batch(100), read(100)),
}
STORAGE = {1: lifecycle(enqueue(), claim(1)), 100: LIFECYCLES["pgq_sql"]}
CLIENT_TARGETS = {"graphile-worker": 1.7}
WORKER_TARGETS = {"graphile-worker": 1.0, "pgqueuer": 2.2}

SCENARIOS = [
    Scenario(
        "enqueue",
        partial(sql.throughput, ENQUEUES),
        [
            Row("enqueue", "bare", "pgmq", 1.1, headline=True),
            Row("enqueue", "bare", "pgmq, all arguments"),
            Row("enqueue with headers", "headers", "pgmq, headers", 1.0),
            Row("enqueue with a delay", "delay", "pgmq, delay", 1.0),
            Row("enqueue with a priority", "priority", "pgmq", 1.0),
            Row("enqueue with a dedup key", "dedup", "pgmq", 0.8, headline=True),
        ],
    ),
    Scenario(
        "old-transaction",
        sql.old_transaction,
        [Row("enqueue in a transaction 1 s old", "pgq_sql", "pgmq", 1.0)],
    ),
    _pair(
        "enqueue-many",
        Row("enqueue_many of 100", "pgq_sql", "pgmq", 0.9, headline=True),
        enqueue_many(100),
        send_batch(100),
    ),
    *(
        _pair(
            f"claim-{n}",
            Row(f"claim and ack of {n}", "pgq_sql", "pgmq", 1.4, headline=n != 10),
            claim(n),
            read(n),
        )
        for n in (1, 10, 100)
    ),
    *(
        _pair(
            f"history-{n}",
            Row(f"claim and ack of {n} with history", "pgq_sql", "pgmq, archive", 1.25),
            claim(n, ", keep_done => '1 day'"),
            read(n, "archive"),
        )
        for n in (1, 100)
    ),
    _pair(
        "settle-and-claim",
        Row("settle_and_claim of 1", "pgq_sql", "pgmq", 1.8),
        settle_and_claim(),
        read(1),
    ),
    Scenario(
        "client",
        libraries.enqueue_many,
        [
            Row(
                "Client.enqueue_many of 1,000",
                "Client",
                peer.name,
                CLIENT_TARGETS.get(peer.name),
                headline=True,
            )
            for peer in PEERS
        ],
    ),
    Scenario(
        "worker",
        libraries.drain,
        [
            Row(
                f"{ours.name}, no-op jobs",
                ours.name,
                peer.name,
                WORKER_TARGETS.get(peer.name),
                headline=ours.name == "Worker",
            )
            for ours in WORKERS
            for peer in PEERS
        ],
    ),
    Scenario(
        "pickup",
        libraries.pickup,
        [
            Row(f"{ours.name}, pick-up latency", ours.name, peer.name)
            for ours in WORKERS
            for peer in PEERS
        ],
        unit="ms",
        lower_is_better=True,
    ),
    Scenario(
        "idle",
        resources.idle_cpu,
        [
            Row(f"{ours.name}, idle on 500 queues", ours.name, resources.OLD, 0.1)
            for ours in WORKERS
        ],
        unit="% of a core",
        lower_is_better=True,
    ),
    *life.SCENARIOS,
    *claimers.SCENARIOS,
    *disk.SCENARIOS,
    *bare_insert.SCENARIOS,
    Scenario(
        "processes",
        processes.measure,
        [Row("CPU-bound jobs in 2 processes", "processes=2", "processes=1", 1.7)],
    ),
    Scenario(
        "snapshot",
        partial(sql.held_snapshot, HELD),
        [
            Row(
                f"rate kept under a held snapshot, {name}",
                name,
                sql.CONTROL,
                0.8,
                headline=name == "plain",
            )
            for name in HELD
        ],
        unit="% of first fifth",
    ),
    waiting.SCENARIO,
    *handlers.SCENARIOS,
    *tasks.SCENARIOS,
    steps.SCENARIO,
    *task_cpu.SCENARIOS,
    *task_processes.SCENARIOS,
    router.SCENARIO,
    Scenario(
        "web",
        web.measure,
        [
            Row(f"dashboard: {page}, {size}", f"{page}, {size}", f"{page}, {web.SMALL}", target)
            for pages, size, target in ((web.PAGES, web.LARGE, 2.0), (["overview"], web.WIDE, None))
            for page in pages
        ],
        unit="ms",
        lower_is_better=True,
    ),
    _pair(
        "groups",
        Row("claim and ack of 10 in 10,000 groups, 1 client", "groups", "no groups"),
        replace(claim(10), fill=enqueue_many(1000, GROUP_KEYS), clients=1),
        replace(claim(10), clients=1),
        long=True,
    ),
    _pair(
        "round-robin",
        Row("round robin: claim and ack of 10 in 10,000 groups", "round_robin", "fifo", 0.8),
        replace(claim(10, sql.ROUND_ROBIN), fill=enqueue_many(1000, GROUP_KEYS), clients=1),
        replace(claim(10), fill=enqueue_many(1000, GROUP_KEYS), clients=1),
        long=True,
    ),
    _pair(
        "group-rate",
        Row("claim and ack of 10 in 10,000 groups with a rate", "rate", "no rate", 0.7),
        replace(claim(10, sql.GROUP_RATE), fill=enqueue_many(1000, GROUP_KEYS), clients=1),
        replace(claim(10), fill=enqueue_many(1000, GROUP_KEYS), clients=1),
        long=True,
    ),
    Scenario(
        "held-group",
        sql.delay_behind_held_group,
        [
            Row(f"{order}: start behind 100,000 throttled jobs", order, f"{order}, empty", 1.5)
            for order in sql.GROUP_ORDERS
        ],
        unit="ms",
        lower_is_better=True,
        long=True,
    ),
    Scenario(
        "fairness",
        sql.new_group_delay,
        [Row("round robin: start of a new group", "behind 100,000 jobs", "behind 1,000 jobs", 2.0)],
        unit="ms",
        lower_is_better=True,
        long=True,
    ),
    Scenario(
        "wal",
        partial(sql.wal_per_job, LIFECYCLES),
        [Row("WAL of enqueue, claim and ack of 100", "pgq_sql", "pgmq")],
        unit="bytes/job",
        lower_is_better=True,
        long=True,
    ),
    *(
        _pair(
            f"unlogged-{n}",
            Row(f"unlogged: enqueue, claim and ack of {n}", "unlogged", "logged"),
            unlogged(load),
            load,
            long=True,
        )
        for n, load in STORAGE.items()
    ),
    Scenario(
        "unlogged-wal",
        partial(sql.wal_per_job, {"unlogged": unlogged(STORAGE[100]), "logged": STORAGE[100]}),
        [Row("unlogged: WAL of enqueue, claim and ack of 100", "unlogged", "logged")],
        unit="bytes/job",
        lower_is_better=True,
        long=True,
    ),
    Scenario(
        "memory",
        resources.memory,
        [
            Row(f"{ours.name}, memory after a million jobs", ours.name, f"{ours.name}, first tenth")
            for ours in WORKERS
        ],
        unit="MiB",
        lower_is_better=True,
        long=True,
    ),
    transfer.SCENARIO,
]
