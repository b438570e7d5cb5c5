-- get_result: returns whether and how a job has ended.
--
-- Raises: 22023 for null.
-- Notes:  Callers poll, so a live job costs one index lookup. The function is stable: all its
--         statements use one snapshot, and cannot miss a job that moves between tables.
create or replace function get_result(job_id bigint)
returns table (state text, kept boolean, result jsonb, reason text, error text, letter_id bigint)
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  select 'live', j.keep_done is not null into state, kept from job j where j.id = get_result.job_id;
  if found then
    return next;
    return;
  end if;
  return query
  select a.state, a.state <> 'done' or a.result is not null, a.result, a.reason,
    case a.state
      when 'dead' then a.last_error
      when 'cancelled' then (
        select d.restore_data ->> 'cause' from done_job d where d.id = a.job_id limit 1)
    end,
    null::bigint
  from get_job(get_result.job_id) a;
  if found then
    return;
  end if;
  return query
  select 'dead', true, null::jsonb, l.payload ->> 'reason',
    case when l.job_id is null then x.error else l.payload ->> 'error' end, l.job_id
  from (
    select e.job_id, e.number, e.error from job_error e
    where e.failed_job_id = get_result.job_id and e.failed_job_id <> e.job_id
    offset 0
  ) x
  left join lateral get_job(x.job_id) l on l.payload ->> 'schema' = 'pgq_sql.dead-letter.v1'
  order by x.job_id, x.number desc
  limit 1;
end
$$;

comment on function get_result is $comment$
Returns whether and how a job has ended, or no row if it is not stored.

`state` is `live`, `done`, `cancelled` or `dead`. A done job has `result`, and a dead job has
`reason` and `error`. A job that went to a dead-letter queue is dead, and has `reason` and
`letter_id` while its dead letter is stored. If `on_dead` has cancelled a job, its `error` names the
job that failed and that job's error.

`kept` is false for a live job whose `keep_done` is 0, which discards its result, and for a done
job that was acked without a result.

An expired job is `live` until a claim or `sweep` notices it. A job keeps its own `keep_done`
through a redrive, an export and an import. Its children do not inherit it.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select state, result from pgq_sql.get_result(job_id => 4);
  -- done | {"sent": true}
$comment$;
