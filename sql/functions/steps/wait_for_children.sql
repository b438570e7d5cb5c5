-- wait_for_children: returns the number of a job's children if all have ended, or releases the job
-- until they have.
--
-- Locks:  the job's row FOR UPDATE; as _reinsert_parents and save_step.
-- Raises: 22023; 25001 above READ COMMITTED; as save_step.
create or replace function wait_for_children(
  job_id bigint,
  token bigint,
  name text default 'wait for children 1',
  out outcome text,
  out children bigint
)
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  held job;
  saved jsonb;
  total bigint;
begin
  if _is_open_to_public() then
    perform _check_caller('wait_for_children');
  end if;
  if job_id is null or token is null then
    raise exception 'job_id and token must not be null' using errcode = '22023';
  end if;
  perform _check_step_name('name', name), _require_read_committed('wait_for_children');
  -- The lock waits for the transactions that are adding children.
  select * into held from job j where j.id = job_id and j.token = token for update;
  if (held.lease_until > _now()) is not true then
    outcome := _lost_or_gone(job_id);
    return;
  end if;

  -- An earlier run may have saved the number as a step. The job then does not wait for the children
  -- that it added after that call.
  select s.value into saved from job_step s
  where s.job_id = job_id and s.depth = 0 and not s.is_signal and s.name = name collate "C";
  if found and not coalesce(_is_number_between(saved, 0, 1e18, whole => true), false) then
    raise exception 'the name belongs to another step or wait'
      using errcode = 'JQ004', detail = format('job %s, name "%s"', job_id, name);
  end if;
  children := saved::bigint;

  if not _has_unmet_deps(job_id, held.on_dead) then
    -- No prerequisite is left to wait for.
    total := (select count(*) from link l where l.job_id = job_id and l.child);
    children := coalesce(children, total);
    -- A replayed wait does not cover later children, however early they have ended.
    perform _mark_evaluated(job_id, total) where children = total and total > 0;
    select case s.outcome when 'lost' then 'lost' else 'ended' end into outcome
    from save_step(job_id, token, name, to_jsonb(children)) s;
  elsif children is not null and not exists (
    select
    from (
      select l.outcome from link l where l.job_id = job_id and l.child order by l.on_id
      limit children) c
    where c.outcome is null)
  then
    -- The children that the saved number covers have ended, so the others do not delay this call.
    outcome := 'ended';
  else
    -- Park the job by reinserting its row, and refund the attempt.
    delete from job j where j.id = job_id;
    held.attempt := held.attempt - 1;
    perform _reinsert_parents(array[held]);
    children := null;
    outcome := 'waiting';
  end if;
end
$$;

comment on function wait_for_children is $comment$
Returns the number of a running job's children, or releases the job until they have all ended.

`outcome` is one of these:

* `ended`: the first `children` rows of `child_results` have an outcome. The number can be 0.
* `waiting`: the job was released without using an attempt, and the handler must stop. The job runs
  again when its children have ended, unless its `on_dead` prevents that. Signals do not wake it.
  It frees its group's slot.
* `lost` or `gone`, as in `ack`.

The number is saved as a step, so every later call with this name returns the same, even if the job
has added further children.

Arguments:
  job_id: The id of the job.
  token: The token of the lease, as `claim` returned it.
  name: The name of that step, 1 to 200 bytes. Give each call of a handler its own.

Errors: 22023, JQ004 (the name belongs to another step or wait), JQ008; 25001 above READ COMMITTED.

Example:
  select * from pgq_sql.wait_for_children(job_id => 1, token => 1);
  -- ended | 0
$comment$;
