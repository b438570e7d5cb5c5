"""Faults that a stress run must detect, and random pauses that make races more likely."""

from support.schema.injection import Change, insert_at, redefine, replace_at, trigger, wrap

PAUSE = "perform pg_sleep(random() * 0.3) where random() < 0.05;"
"""Simulates a backend that the operating system occasionally deschedules."""

PAUSES: list[Change] = [
    # Before a producer takes its locks, and between reading a new run_at and storing it.
    insert_at("producer lock", PAUSE),
    insert_at(
        "enqueue lock",
        "and case when random() < 0.05 then (pg_sleep(random() * 0.3), 0) is not null"
        " else true end",
    ),
    wrap("_register_job_lanes", after=PAUSE),
    # Between the reads that determine a watermark and its insertion.
    wrap("_producer_horizon", after=PAUSE),
    insert_at("sweep tail", PAUSE),
    trigger("before insert on mark", PAUSE),
    # Between maintenance and the claim itself.
    insert_at("claim update", PAUSE),
]

FAULTS: dict[str, list[Change]] = {
    "clock read before the bucket lock": [
        redefine(
            "_register_producer",
            "declare early timestamptz := _now(); begin perform ORIGINAL; return early; end;",
        ),
        replace_at("enqueue bucket check", ""),
    ],
    "watermark skips locked jobs": [insert_at("watermark limit", "for update skip locked")],
    "old snapshot writes a watermark": [replace_at("maintenance isolation check", "if false")],
    # Treats every transaction below the snapshot's xmax as finished. But xmax is the newest
    # finished transaction plus one, and older transactions may still be open.
    "horizon derived from xmax": [
        redefine(
            "_producer_horizon",
            """
            return greatest($2, least(_time_bucket(_now()), (
              select max(j.enqueued_at) from job j
              where j.lane_id = $1
                and j.xmin::text::bigint < pg_snapshot_xmax(pg_current_snapshot())::text::bigint)));
            """,
        )
    ],
    "open producers are ignored": [
        redefine("_producer_horizon", "return greatest($2, _time_bucket(_now()));")
    ],
    "tail passes open producers": [
        redefine(
            "_producer_horizon",
            """
            declare stack text;
            begin
              get diagnostics stack = pg_context;
              return case when stack ~ '_sweep_lane' then _now() else ORIGINAL end;
            end;
            """,
        )
    ],
    "claim ignores leases": [replace_at("claim lease check", "")],
    "expired lease deletes the job": [
        trigger(
            "after update on job",
            "delete from job where id = new.id;",
            when="new.lease_until is null and new.last_error = 'lease expired'",
        )
    ],
}
