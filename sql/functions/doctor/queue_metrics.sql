-- queue_metrics: returns the figures of all queues that a metrics exporter needs.
--
-- Notes:  A worker may call it, so it must return no payload, key or error text.
create or replace function queue_metrics()
returns table (
  queue text,
  dropped boolean,
  paused boolean,
  ready bigint,
  scheduled bigint,
  waiting bigint,
  suspended bigint,
  running bigint,
  dead bigint,
  exact boolean,
  oldest_ready interval,
  retrying bigint,
  sleeping bigint,
  awaiting_signal bigint,
  substates_exact boolean,
  retrying_attempts integer,
  dead_letter_queue text,
  dead_letters bigint,
  dead_letters_exact boolean,
  deaths bigint,
  last_death_at timestamptz
)
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  recently constant timestamptz := _now() - interval '1 hour';
begin
  return query
  with substates as (
    select s.queue_id,
      count(*) filter (where s.substate = 'retrying') as retrying,
      count(*) filter (where s.substate = 'sleeping') as sleeping,
      count(*) filter (where s.substate = 'awaiting_signal') as awaiting_signal,
      bool_and(s.job_id is not null) as exact,
      max((select _failed_runs(j.id, j.attempt, j.last_error) from job j where j.id = s.job_id))
        filter (where s.substate = 'retrying') as attempts
    from _scan_substates(array(select q.id from queue q where q.current), 1000, waits => true) s
    group by s.queue_id
  ), died as (
    select d.queue, sum(d.deaths)::bigint as deaths, max(d.last_at) as last_at
    from death_count d
    group by d.queue
  ), living as (
    select q.id, q.name, s.*
    from queue q, queue_stats(q.name) s
    where q.current
  )
  select coalesce(q.name, d.queue) collate "default", q.id is null, q.paused, q.ready, q.scheduled,
    q.waiting, q.suspended, q.running, q.dead, q.exact, q.oldest_ready,
    coalesce(s.retrying, 0), coalesce(s.sleeping, 0), coalesce(s.awaiting_signal, 0),
    s.exact is not false, coalesce(s.attempts, 0),
    l.dead_letter_queue, coalesce(l.count, 0), l.exact is not false,
    coalesce(d.deaths, 0), d.last_at
  from living q
  full join died d on d.queue = q.name collate "C"
  left join substates s on s.queue_id = q.id
  left join count_dead_letters() l on l.origin = q.name collate "C"
  where q.id is not null or d.last_at > recently
  order by coalesce(q.name, d.queue) collate "C";
end
$$;

comment on function queue_metrics is $comment$
Returns one row of figures for each queue, for a metrics exporter.

The columns from `paused` to `oldest_ready` are those of `queue_stats`. The next four are those of
`count_substates`, and `retrying_attempts` is the highest number of attempts that a retrying job has
used, plus the failures that `save_retry_state` has counted. The three columns about dead letters
are those of `count_dead_letters`. Each count has the default bound of its function.

`deaths` counts every job that has died in a queue of this name on this server, also as a dead
letter. It is exact, and does not fall when dead jobs are redriven or deleted. An import adds
nothing to it. `last_death_at` is null if it is 0.

A dropped queue has a row for an hour after its last death. `dropped` is then true, and the columns
of `queue_stats` are null.

Example:
  select ready, retrying, deaths from pgq_sql.queue_metrics() where queue = 'emails';
  -- 1 | 0 | 1
$comment$;
