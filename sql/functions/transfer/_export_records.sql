-- _export_records: returns the records of the given queues, without the header and the end record.
--
-- Locks:  none.
-- Raises: JQ004 if a job is linked to a job of another queue.
-- Notes:  The settings of their dead-letter queues are included, since the queues refer to them.
create or replace function _export_records(queue_ids bigint[])
returns setof text
language plpgsql
stable
set search_path from current
set timezone = 'UTC'
set intervalstyle = iso_8601
set extra_float_digits = 1
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  names constant jsonb := (select jsonb_object_agg(q.id, q.name) from queue q);
  crossing text;
begin
  select format('job %s of queue %s waits for job %s of queue %s',
    l.job_id, names -> a.queue_id::text, l.on_id, names -> b.queue_id::text)
  into crossing
  from link l, _queue_of_job(l.job_id) a (queue_id), _queue_of_job(l.on_id) b (queue_id)
  where (a.queue_id = any (queue_ids)) <> (b.queue_id = any (queue_ids))
  limit 1;
  if found then
    raise exception 'cannot export only one of two linked jobs'
      using errcode = 'JQ004', detail = crossing, hint = 'Export both queues together.';
  end if;

  return query
  with recursive needed (id) as (
    select unnest(queue_ids)
    union
    select q.dead_letter_queue_id from needed n join queue q on q.id = n.id
  )
  select _to_record('queue', q.name, to_jsonb(q) - 'name' || jsonb_build_object('options', (
    select coalesce(jsonb_object_agg(o.name, o.value), '{}')
    from queue_option o
    where o.queue_id = q.id and q.current)))::text
  from queue q
  where q.id in (table needed)
  order by q.version;

  return query
  select (_to_record('job', names ->> _queue_of(j.lane_id)::text, to_jsonb(j))
    || jsonb_build_object('priority', _priority_of(j.lane_id), 'payload', j.payload)
    || case when j.lease_until <= clock then '{"lease_until": "-infinity"}'::jsonb else '{}' end
    || _json_field('headers', j.headers) || _json_field('progress', j.progress))::text
  from job j
  where _queue_of(j.lane_id) = any (queue_ids)
  order by j.id;

  return query
  select (_to_record('dead_job', names ->> d.queue_id::text, to_jsonb(d))
    || _json_field('payload', d.payload) || _json_field('headers', d.headers)
    || _json_field('progress', d.progress))::text
  from dead_job d
  where d.queue_id = any (queue_ids)
  order by d.id;

  return query
  select (_to_record('done_job', names ->> d.queue_id::text, to_jsonb(d))
    || _json_field('payload', d.payload) || _json_field('headers', d.headers)
    || _json_field('progress', d.progress) || _json_field('result', d.result))::text
  from (table done_job union all table done_job_legacy) d
  where d.queue_id = any (queue_ids) and d.keep_until > clock
  order by d.id;

  return query
  select (_to_record('error', null, to_jsonb(e) - 'sweep_at')
    || _json_field('details', e.details))::text
  from job_error e
  where coalesce(_queue_of_job(e.job_id), (
    select d.queue_id
    from (table done_job union all table done_job_legacy) d
    where d.id = e.job_id and d.keep_until > clock
    limit 1)) = any (queue_ids)
  order by e.job_id, e.number;

  return query
  select _to_record('run_limit', null, to_jsonb(r) - '{token,deadline,sweep_at}'::text[])::text
  from run_limit r
  where r.token = 0 and coalesce(_queue_of_job(r.job_id), (
    select d.queue_id from done_job d
    where d.id = r.job_id and d.outcome = 'cancelled' and d.keep_until > clock
    limit 1)) = any (queue_ids)
  order by r.job_id;

  return query
  select (_to_record('link', null, to_jsonb(l) - 'at_commit')
    || _json_field('result', l.result))::text
  from link l
  where _queue_of_job(l.job_id) = any (queue_ids)
  order by l.job_id, l.on_id;

  return query
  select _to_record('dedup_key', q.name, to_jsonb(d) - 'sweep_at')::text
  from dedup d
  join queue q on q.id = d.queue_id and q.current
  where d.queue_id = any (queue_ids)
    and (d.until > clock or exists (select from job j where j.id = d.job_id offset 0))
  order by q.name, d.key;

  return query
  select _to_record('external_id', q.name,
    jsonb_build_object('external_id', x.external_id, 'job_id', h.id))::text
  from job_external_id x
  join queue q on q.id = x.queue_id and q.current
  cross join _external_id_holder(x.queue_id, x.external_id) h (id)
  where x.queue_id = any (queue_ids)
    and x.number = 1
    and coalesce(_queue_of_job(h.id), (
      select d.queue_id from done_job d where d.id = h.id and d.keep_until > clock limit 1
    )) = any (queue_ids)
  order by q.name, x.external_id;

  return query
  select _to_record('unpark', q.name, to_jsonb(p))::text
  from passed_over p
  join queue q on q.id = p.queue_id and q.current
  where p.queue_id = any (queue_ids)
  order by q.name, p.group_key, p.job_id;
end
$$;
