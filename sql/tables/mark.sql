-- mark: the watermarks from which claims and sweeps scan each lane (_watermark).
--
-- Entries of finished jobs stay at the front of job_claim until vacuum removes them, which a held
-- snapshot prevents. To avoid scanning them, claims start at the head and sweeps at the tail. Both
-- are positions in (run_at, id) order; the id matters because many jobs can share a run_at.
--
-- The table is append-only, because a row updated twenty times a second would itself become a long
-- chain of dead versions. A watermark is a lower bound, so an old one is slower but still correct.
--
-- A row with a negative lane_id is a cursor. That of _key_cursor_id has as its head the
-- dedup.sweep_at from which _sweep_keys continues. That of _recovery_cursor_id has as its tail the
-- position from which _sweep_lane continues, and exists only while a backlog exceeds one search.
create table mark (
  lane_id bigint not null,
  seq bigint generated always as identity,
  head timestamptz not null,
  head_id bigint not null,
  tail timestamptz not null,
  tail_id bigint not null,
  made_at timestamptz not null,
  sweep_at timestamptz not null,
  busy boolean not null,
  primary key (lane_id, seq)
) with (
  autovacuum_vacuum_scale_factor = 0,
  autovacuum_vacuum_threshold = 500
);

comment on table mark is
  'Watermarks from which claims and sweeps scan. Appended and pruned by maintenance.';
comment on column mark.lane_id is
  'Id of the lane, or a negative id for the cursor of a sweep.';
comment on column mark.seq is 'The highest value of a lane marks its current row.';
comment on column mark.head is
  'No claimable job has an earlier run_at, except late commits, which sweeps recover.';
comment on column mark.head_id is 'Job id that breaks ties at head.';
comment on column mark.tail is 'No live or uncommitted job has an earlier run_at.';
comment on column mark.tail_id is 'Job id that breaks ties at tail.';
comment on column mark.made_at is
  'Database time of the insert. Claims advance a head at most every 50 ms.';
comment on column mark.sweep_at is 'When claims should next sweep the lane (_advance_tail).';
comment on column mark.busy is
  'Whether claims had progressed. An idle lane gets one final row with false.';
