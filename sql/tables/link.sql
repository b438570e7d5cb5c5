-- link: which jobs wait for which: a parent for its children, a job for those that it depends on.
--
-- A row per pair and not a column of job: an index more there costs each enqueue and each claim.
-- What became of the one that was waited for is written here, so that a parent finds its children's
-- results also where their queues keep no history. Its rows go when the waiting job ends for good.
--
-- A job's own row says in `linked` that there is something here, so that all others pay nothing.
-- Whoever adds a link may only do that when he commits: his lock on the row would hold up the
-- heartbeats of a job that runs. Hence the deferred trigger; for whoever ends the job meanwhile has
-- to see a changed row. (A lock alone he waits for, and then goes on with what he saw before.)
create function _link_committed()
returns trigger
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  ids constant bigint[] := array[case when new.child then new.job_id else new.on_id end]
    || _pending_link_flags();
begin
  perform set_config(_setting_name('links'), '', true);
  perform _flag_linked(ids);
  return null;
end
$$;

comment on function _link_committed is 'Marks linked jobs at the commit. Private.';

create table link (
  job_id bigint not null,
  on_id bigint not null,
  child boolean not null,
  at_commit boolean,
  outcome text check (outcome in ('acked', 'dead', 'cancelled')),
  result jsonb,
  error text
) with (
  fillfactor = 50,
  autovacuum_vacuum_scale_factor = 0.01,
  autovacuum_vacuum_threshold = 5000,
  autovacuum_vacuum_cost_delay = 0
);

-- Has no primary key: without this every claim fails once somebody publishes all tables.
alter table link replica identity full;

-- The youngest of a job first. That the second column is not on_id itself, and that the other index
-- is partial, keeps each from being read from end to end for the other's questions: while the table
-- is small that costs the same, and the plan stays when it grows.
create unique index link_of on link (job_id, (-on_id));
create index link_on on link (on_id, job_id) where on_id > 0;

create constraint trigger link_committed
after insert on link
deferrable initially deferred
for each row when (new.at_commit)
execute function _link_committed();

comment on table link is
  'Who waits for whom, and what became of those. Inserted by enqueue and enqueue_many; changed by '
  'whatever ends or redrives a job (_record_link_outcome); removed with the job that waits.';
comment on column link.job_id is
  'The job that waits. 0: nobody; so a job is kept in mind that was lost while a producer was open '
  'who may name it.';
comment on column link.on_id is 'The job that it waits for.';
comment on column link.child is 'Whether that one is its child; else it depends on it.';
comment on column link.at_commit is
  'Whether the commit that brings it marks the job that is not new; once for each.';
comment on column link.outcome is
  'acked, dead or cancelled; null: it lives, or ended before the link was committed.';
comment on column link.result is 'What its ack said.';
comment on column link.error is 'Error of its last run, if it is dead; at most 8192 characters.';
