-- death_count: how many jobs have died in each queue, whatever has become of them since.
--
-- A queue's count is the sum of its rows. A writer that finds the row of the minute locked adds
-- another, so writers never wait, and each new row absorbs the older ones. The key is the queue's
-- name, so that the count never falls and includes jobs that die after their queue was dropped.
create table death_count (
  queue text collate "C" not null,
  minute timestamptz not null,
  xact bigint not null default pg_current_xact_id()::text::bigint,
  deaths bigint not null,
  last_at timestamptz not null,
  primary key (queue, minute, xact)
) with (fillfactor = 50);

comment on table death_count is 'Numbers of deaths by queue. Written by _count_deaths.';
comment on column death_count.queue is 'Name of the queue in which the jobs died.';
comment on column death_count.minute is 'Start of the minute in which the row was inserted.';
comment on column death_count.xact is 'The transaction that inserted the row.';
comment on column death_count.deaths is 'Number of deaths, including those of absorbed rows.';
comment on column death_count.last_at is 'Time of the latest of these deaths.';
