-- _explain_next_in_group: returns the main reason why a group does not start its next job, if any.
create or replace function _explain_next_in_group(
  queue_id bigint,
  key text,
  tail timestamptz,
  clock timestamptz
)
returns table (reason text, detail text, blocking_job_id bigint, until timestamptz)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  subject bigint;
begin
  -- 1. Choose the next job among 1,000 in each state. Running jobs do not count.
  select x.id into subject
  from (
    (
      select h.id, _turn_holds_slot() as turn, h.run_at, h.group_position, h.unevaluated
      from _holders_in_group(queue_id, key, tail) h
      where (h.lease_until > clock) is not true
      limit 1000
    )
    union all
    select w.id, state.turn, w.run_at, w.group_position, w.unevaluated
    from unnest(array[
      _turn_queued(), _turn_unparked(), _turn_parked_group(), _turn_parked_dependency()
    ]) state (turn)
    cross join lateral (
      select * from _waiting_in_group(queue_id, key, state.turn, '-infinity', 'infinity') limit 1000
    ) w
  ) x
  -- Prefer the jobs that are due, which include those parked for a slot, and then the one that will
  -- be due first. Among the due jobs, unevaluated ones come last: a claim may park them.
  order by case when x.turn = _turn_parked_group() then clock else greatest(x.run_at, clock) end,
    x.unevaluated, x.group_position, x.id
  limit 1;

  -- 2. Explain that job. If it waits for a job of the group that is not running, the second pass
  -- explains that job instead.
  for step in 1..2 loop
    exit when subject is null;
    select e.reason, e.detail,
      -- These reasons concern the queue or the group, and no single job.
      case when e.reason in ('paused', 'group paused', 'group rate limit', 'max running',
          'rate limit', 'limit paused', 'no live worker') then null
        else coalesce(e.blocking_job_id, subject) end,
      e.until
    into reason, detail, blocking_job_id, until
    from explain_job(subject) with ordinality e
    -- A pause or a blocking dead job takes precedence over the order of explain_job.
    order by e.reason in ('paused', 'blocked group', 'group paused') desc, e.ordinality
    limit 1;
    select j.id into subject
    from job j
    where j.id = blocking_job_id and reason = 'group' and (j.lease_until > clock) is not true;
  end loop;
  -- A job that only waits for its turn in the queue gives no row, and neither does a null reason.
  if reason not in ('ready', 'backlog') then
    return next;
  end if;
end
$$;
