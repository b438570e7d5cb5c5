-- _export_records: returns the records of the given queues, without the header and the end record.
--
-- Raises: JQ004 if a job is linked to a job of another queue.
-- Notes:  The settings of their dead-letter queues are included, since the queues refer to them.
--         So are those of their follow-up queues, without which follow-up jobs would be lost.
--         A move copies schedules and subscriptions itself, and only the queues that it names.
--         Every table is read by queue or by job id, so other queues add no work.
--         An expired lease has lease_until -infinity, and its end is the failed_at of an additional
--         error record; see _import_expired_leases. A refunded lease is exported like a valid one,
--         so that the import releases it.
--         A postponed job is exported as due. The first claim after the import holds its group.
create or replace function _export_records(queue_ids bigint[])
returns setof text
language plpgsql
stable
set search_path from current
set timezone = 'UTC'
set intervalstyle = iso_8601
set extra_float_digits = 1
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  names constant jsonb := (
    select jsonb_object_agg(q.id, q.name) from queue q where q.id = any (queue_ids));
  crossing text;
  described bigint[];
begin
  select format('job %s of queue %s waits for job %s of queue %s',
    l.job_id, (select q.name from queue q where q.id = _queue_of_job(l.job_id) limit 1),
    l.on_id, (select q.name from queue q where q.id = _queue_of_job(l.on_id) limit 1))
  into crossing
  from _exported_jobs(queue_ids, clock) x
  cross join lateral (
    select k.job_id, k.on_id, k.on_id as other_id from link k where k.job_id = x.id
    union all
    select k.job_id, k.on_id, k.job_id from link k where k.on_id = x.id and k.on_id > 0
    offset 0
  ) l
  where x.outcome is null and _queue_of_job(l.other_id) <> all (queue_ids)
  limit 1;
  if found then
    raise exception 'cannot export only one of two linked jobs'
      using errcode = 'JQ004', detail = crossing, hint = 'Export both queues together.';
  end if;

  described := _with_letter_queues(
    queue_ids || case when not _is_moving() then _follow_up_queues(queue_ids, clock) end);
  return query
  select _to_record('named_limit', null, jsonb_build_object(
    'name', n.name, 'amount', l.amount, 'per', l.per, 'paused_until', l.paused_until,
    'started_at', s.started_at, 'costs', s.costs))::text
  from unnest(_limits_of_queues(described)) n (name)
  cross join lateral _limit_state(n.name, clock) l
  cross join lateral (
    select array_agg(r.at order by r.at) as started_at, array_agg(r.n order by r.at) as costs
    from _recent_starts(l.started_at, l.costs, l.span, clock) r
  ) s
  order by n.name collate "C";

  return query
  select _to_record('queue', q.name, to_jsonb(q) - 'name' || jsonb_build_object('options', (
    select coalesce(jsonb_object_agg(o.name, o.value), '{}')
    from queue_option o
    where o.queue_id = q.id and q.current),
    'paused', _is_paused(q.id, q.paused),
    'paused_until', case when q.current and _is_paused(q.id, q.paused)
      then nullif(_pause_end(q.id), 'infinity') end))::text
  from unnest(described) n (id), lateral (select * from queue v where v.id = n.id offset 0) q
  order by q.version;

  return query
  select _to_record('group_setting', q.name, to_jsonb(s)
    || jsonb_build_object('paused_until', p.until))::text
  from (select * from queue v where v.id = any (described) offset 0) q
  cross join lateral (
    select * from group_setting k where k.queue_id = q.id and q.current offset 0) s
  cross join lateral (select case when s.paused_until > clock then s.paused_until end) p (until)
  where num_nonnulls(s.group_limit, s.rate_limit, s.rate_interval, p.until) > 0
  order by q.name, s.group_key;

  return query
  select distinct on (n.id, t.group_key)
    _to_record('group_starts', names ->> n.id::text, to_jsonb(t) - 'counted_until')::text
  from unnest(queue_ids) n (id)
  cross join lateral (select v from queue v where v.id = n.id and v.current offset 0) q (target)
  cross join lateral (select * from group_throttle k where k.queue_id = n.id offset 0) t
  cross join lateral _group_limits(q.target, t.group_key, clock) l
  where l.rate_limit is not null and t.started_at[cardinality(t.starts)] > clock - l.rate_interval
  order by n.id, t.group_key, t.counted_until desc;

  -- The subqueries sort rows instead of their longer records.
  return query
  select (_to_record('job', names ->> _queue_of(j.lane_id)::text, to_jsonb(j))
    || jsonb_build_object('priority', _priority_of(j.lane_id), 'payload', j.payload)
    || case when j.awaited and j.run_at > clock then jsonb_build_object('run_at', _own_run_at(j))
      else '{}' end
    || case when j.lease_until <= clock and not _is_refunded(j.id, j.token)
      then '{"lease_until": "-infinity"}'::jsonb else '{}' end
    || _json_field('headers', j.headers) || _json_field('progress', j.progress))::text
  from (
    select x.*
    from unnest(queue_ids) q (id)
    cross join lateral (
      select * from job r
      where r.lane_id between _first_lane(q.id) and _last_lane(q.id) and r.lane_id > 0
      offset 0
    ) x
    order by x.id
  ) j
  order by j.id;

  return query
  select (_to_record('dead_job', names ->> d.queue_id::text, to_jsonb(d))
    || _json_field('payload', d.payload) || _json_field('headers', d.headers)
    || _json_field('progress', d.progress))::text
  from (
    select x.*
    from unnest(queue_ids) q (id)
    cross join lateral (select * from dead_job r where r.queue_id = q.id offset 0) x
    order by x.id
  ) d
  order by d.id;

  return query
  select (_to_record('done_job', names ->> d.queue_id::text, to_jsonb(d))
    || case when d.restore_data ? 'lease_end' then jsonb_build_object('restore_data',
      jsonb_strip_nulls(d.restore_data - 'lease_end'
        || jsonb_build_object('started_at', _start_of_done(d)))) else '{}' end
    || _json_field('payload', d.payload) || _json_field('headers', d.headers)
    || _json_field('progress', d.progress) || _json_field('result', d.result))::text
  from (
    select x.*
    from unnest(queue_ids) q (id)
    cross join lateral (
      select * from done_job r
      where r.queue_id = q.id and r.keep_until > clock
      offset 0
    ) x
    order by x.id
  ) d
  order by d.id;

  return query
  select (_to_record('error', null, to_jsonb(e)) || _json_field('details', e.details))::text
  from _exported_jobs(queue_ids, clock) x
  cross join lateral (
    select r.job_id, r.number, r.failed_job_id, r.failed_at, r.attempt, r.worker, r.error, r.details
    from job_error r
    where r.job_id = x.id
    union all
    select j.id, (select coalesce(max(r.number), 0) + 1 from job_error r where r.job_id = j.id),
      j.id, _lease_end(j), j.attempt, j.worker, _expiry_error(), null
    from job j
    where j.id = x.id and j.lease_until <= clock and not _is_refunded(j.id, j.token)
    offset 0
  ) e
  order by e.job_id, e.number;

  return query
  select _to_record('run_limit', null, to_jsonb(r) - '{token,deadline,sweep_at}'::text[])::text
  from _exported_jobs(queue_ids, clock) x
  cross join lateral (select * from run_limit k where k.job_id = x.id and k.token = 0 offset 0) r
  where x.outcome is distinct from 'acked'
  order by r.job_id;

  return query
  select _to_record('retention', null, to_jsonb(r) - 'sweep_at')::text
  from _exported_jobs(queue_ids, clock) x
  cross join lateral (select * from job_retention k where k.job_id = x.id offset 0) r
  where x.outcome is distinct from 'acked'
  order by r.job_id;

  return query
  select _to_record('failure_hook', null, to_jsonb(h) - 'sweep_at')::text
  from _exported_jobs(queue_ids, clock) x
  cross join lateral (select * from failure_hook k where k.job_id = x.id offset 0) h
  where x.outcome is distinct from 'acked'
  order by h.job_id;

  return query
  select (_to_record('step', null, (to_jsonb(s) - '{sweep_at,bytes,value}'::text[])
    || coalesce(w.fields, '{}')) || _json_field('value', s.value))::text
  from _exported_jobs(queue_ids, clock) x
  cross join lateral (select * from job_step k where k.job_id = x.id offset 0) s
  left join lateral (
    select jsonb_build_object(
      'signals', k.signals, 'sleep', nullif(k.sleep, false),
      'abandoned', nullif(k.abandoned, false)) as fields
    from job_wait k
    where k.job_id = s.job_id and k.depth = s.depth and k.name = s.name and not s.is_signal
    offset 0) w on true
  order by s.job_id, s.depth, s.is_signal, s.name;

  return query
  select (_to_record('step_failure', null, to_jsonb(f) - '{sweep_at,data}'::text[])
    || _json_field('data', f.data))::text
  from _exported_jobs(queue_ids, clock) x
  cross join lateral (select * from step_failure k where k.job_id = x.id offset 0) f
  order by f.job_id, f.depth, f.name;

  return query
  select (_to_record('retry_state', null, to_jsonb(s) - '{sweep_at,state}'::text[])
    || _json_field('state', s.state))::text
  from _exported_jobs(queue_ids, clock) x
  cross join lateral (select * from retry_state k where k.job_id = x.id offset 0) s
  order by s.job_id;

  -- A dead letter brings the links of the job that died.
  return query
  with recursive waiting (id) as (
    select x.id from _exported_jobs(queue_ids, clock) x where x.outcome is distinct from 'acked'
    union
    select l.on_id
    from waiting w, lateral (select * from link k where k.job_id = w.id offset 0) l
    where _is_letter_link(l.child, l.outcome)
  )
  select (_to_record('link', null, to_jsonb(l) - 'at_commit'
      -- Only a cancelled job can have such a link. Without an outcome, it would count as met.
      || case when l.outcome is null and _queue_of_job(l.on_id) <> all (queue_ids)
        then jsonb_build_object('outcome', 'cancelled', 'error', 'a prerequisite was not exported')
        else '{}' end)
    || _json_field('result', l.result))::text
  from waiting w
  cross join lateral (select * from link k where k.job_id = w.id offset 0) l
  order by l.job_id, l.on_id;

  return query
  select _to_record('dedup_key', q.name, to_jsonb(d) - 'sweep_at')::text
  from (select * from queue v where v.id = any (queue_ids) offset 0) q
  cross join lateral (select * from dedup k where k.queue_id = q.id and q.current offset 0) d
  where d.until > clock or exists (select from job j where j.id = d.job_id offset 0)
  order by q.name, d.key;

  -- An external id can name a job through one of its predecessors; see _external_id_holder.
  return query
  with recursive named (id, holder_id) as (
    select x.id, x.id from _exported_jobs(queue_ids, clock) x
    union
    select e.failed_job_id, n.holder_id
    from named n, lateral (select * from job_error r where r.job_id = n.id offset 0) e
    where e.failed_job_id <> e.job_id
  ), candidate as materialized (
    select distinct x.queue_id, x.external_id, n.holder_id
    from named n, lateral (select * from job_external_id r where r.job_id = n.id offset 0) x
    where x.queue_id = any (queue_ids)
  )
  select _to_record('external_id', q.name,
    jsonb_build_object('external_id', c.external_id, 'job_id', c.holder_id))::text
  from candidate c
  cross join lateral (select * from queue v where v.id = c.queue_id and v.current offset 0) q
  where _external_id_holder(c.queue_id, c.external_id) = c.holder_id
    and exists (
      select from job_external_id f
      where (f.external_id, f.queue_id, f.number) = (c.external_id, c.queue_id, 1)
      offset 0)
  order by q.name, c.external_id;

  return query
  select _to_record('unpark', q.name, to_jsonb(p))::text
  from (select * from queue v where v.id = any (queue_ids) offset 0) q
  cross join lateral (select * from passed_over k where k.queue_id = q.id and q.current offset 0) p
  order by q.name, p.group_key, p.job_id;

  if _is_moving() then
    return;
  end if;
  return query
  select (_to_record('schedule', (s.stored).queue, to_jsonb(s.stored)
      - '{times,changed_at,tick_at,due_at,last_error}'::text[]
      || jsonb_build_object(
        'every', _fixed_interval((s.stored).every),
        'paused', (s.stored).paused and not _is_paused_by_import(s.stored)))
    || _json_field('payload', (s.stored).payload) || _json_field('headers', (s.stored).headers)
    || _json_field('options', s.options))::text
  from _exported_schedules(queue_ids) s
  order by (s.stored).name;

  return query
  select _to_record('subscription', names ->> s.queue_id::text, to_jsonb(s) - 'created_at')::text
  from unnest(queue_ids) q (id)
  cross join lateral (select * from subscription k where k.queue_id = q.id offset 0) s
  order by s.queue_id, s.pattern;
end
$$;
