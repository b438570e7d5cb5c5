-- link: one row for each child or dependency (on_id) that a job (job_id) waits for.
--
-- A separate table avoids another index on job, which would slow every enqueue and claim. It also
-- stores outcomes, so a parent can read results from queues without history. The rows are deleted
-- when the waiting job ends permanently. A cancelled job keeps them while it is in history.
--
-- job.linked lets unlinked jobs skip this table. A deferred trigger sets that flag at commit,
-- because an earlier update would block the heartbeats of a running job. A row lock would not
-- suffice: a concurrent ack would wait for it and then proceed with the unchanged row.
-- The trigger does not fire in a replica session; see _flag_links_on_replica.
--
-- A job that becomes a dead letter keeps its rows. The dead letter then has that job as a
-- dependency that is met (_is_letter_link); the ack of a real dependency is never recorded. The
-- job's rows are deleted with that row, and a replay gives the job its old id again.
--
-- A job that `replace` or `debounce` adds beside a live job is its successor, and has that
-- predecessor as a dependency (_is_predecessor_link). The link never gets an outcome, so the
-- successor runs however its predecessor ends, and on_dead does not apply.
--
-- A child that one call cancels with its parent has the error _with_parent_mark. When the parent is
-- restored, it is held until these children have returned too, whatever its on_dead is.
--
-- A row with job_id = 0 is a tombstone. It records that on_id died or was cancelled while an
-- uncommitted producer may have depended on it. _record_link_outcome writes it, _flag_linked reads
-- it, and _repair_job_links deletes it.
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
  if _is_predecessor_link(new.child, new.result) then
    perform _cancel_if_queued(new.on_id);
  end if;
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

-- Without a primary key, a published table needs this to allow updates and deletes.
alter table link replica identity full;

-- link_of returns a job's highest on_id first. The negation, and the predicate of link_on, prevent
-- a full scan of either index for queries meant for the other. On a small table that plan costs the
-- same, and it would stay cached as the table grows.
create unique index link_of on link (job_id, (-on_id));
create index link_on on link (on_id, job_id) where on_id > 0;

create constraint trigger link_committed
after insert on link
deferrable initially deferred
for each row when (new.at_commit)
execute function _link_committed();

comment on table link is
  'Children and dependencies of jobs, with their outcomes. Inserted at enqueue, updated when a job '
  'ends or is redriven, and deleted with the waiting job.';
comment on column link.job_id is
  'The waiting job, or 0 for a tombstone that records a failure for uncommitted producers.';
comment on column link.on_id is 'The child or dependency.';
comment on column link.child is 'True for a child, false for a dependency.';
comment on column link.at_commit is
  'Whether this row fires the trigger that flags the existing job. Set once per job and '
  'transaction.';
comment on column link.outcome is
  'acked, dead or cancelled. Null while on_id is live, and for an acked dependency.';
comment on column link.result is 'Result passed to the child''s ack.';
comment on column link.error is 'Last error of a dead job, at most 8192 characters.';
