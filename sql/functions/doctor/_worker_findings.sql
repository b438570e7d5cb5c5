-- _worker_findings: returns doctor's findings about missing and stalled workers and max_backlog.
--
-- Locks:  as _was_claimed_since.
-- Raises: nothing.
-- Notes:  A dead-letter queue often has no worker by design. A long job alone is not a stall: other
--         jobs must be waiting for the worker. Only the time up to its last report counts, because
--         reports can be an hour apart.
create or replace function _worker_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  clock constant timestamptz := _now();
  served constant text[] := array(
    select distinct unnest(w.queues) from workers w where w.state in ('live', 'stalled'));
  delayed text[] := '{}'::text[];
  target queue;
  waited interval;
  grace interval;
begin
  for target in select * from queue q where q.current and not q.paused order by q.name loop
    waited := (_backlog(target.id, 1, clock)).oldest_ready;
    grace := interval '1 minute'
      + case when target.rate_limit is null then '0' else target.rate_interval end;
    continue when (waited > grace) is not true;
    delayed := delayed || target.name;
    continue when _serves_queue(served, target.name)
      or exists (select from queue q where q.dead_letter_queue_id = target.id and q.current)
      or _was_claimed_since(target, clock - grace);
    return query
    select 'warning', 'no live worker', format('queue "%s"', target.name),
      format('a job has been ready for %s', date_trunc('second', waited)),
      'Start a worker for the queue, or check the queue names of the running workers.';
  end loop;

  return query
  select 'warning', 'stalled worker', format('worker "%s"', w.worker),
    case w.state
      when 'stalled' then w.problem
      when 'silent' then format('no report for %s', date_trunc('second', clock - w.last_seen_at))
      else format('no job finished for %s while others are ready',
        date_trunc('second', w.last_seen_at - w.busy_since))
    end,
    case w.state
      when 'silent' then 'Check whether the process was killed, is frozen or cannot connect.'
      else 'Check its handlers and their timeouts, and restart the worker if they are blocked.'
    end
  from workers w
  join worker_report r on r.instance = w.instance
  where case w.state
    when 'stalled' then true
    when 'silent' then r.silent_at > clock - interval '15 minutes'
    when 'live' then w.busy_since < w.last_seen_at - interval '15 minutes'
      and exists (select from unnest(delayed) d where _serves_queue(w.queues, d))
  end
  order by w.worker;

  return query
  select 'warning', 'backlog above threshold', format('queue "%s"', q.name),
    format('more than %s ready, the first for %s', o.value, date_trunc('second', b.oldest_ready)),
    _backlog_hint(q.id, 'Add workers, or raise max_backlog with alter_queue.')
  from (select * from queue_option i where i.name = 'max_backlog' offset 0) o
  join queue q on q.id = o.queue_id and q.current
  cross join lateral _backlog(q.id, o.value::integer + 1, clock) b
  where b.backlog > o.value::integer
  order by q.name;
end
$$;
