-- _record_suspects: records which of these jobs with expired leases must run apart.
--
-- Locks:  their rows of suspect; as _sweep_suspects. The caller has locked the jobs and has not yet
--         changed last_error.
-- Notes:  One expiry is an ordinary crash. After the second in a row, a worker may hold four
--         suspects, which clears most of them quickly. After the third, and for a last attempt, it
--         may hold one. An expired first attempt never makes a suspect.
--         A row that still applies to the previous attempt shows that it did not crash,
--         whatever last_error says: a crash would have replaced or deleted the row.
create or replace function _record_suspects(job_ids bigint[])
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  perform _sweep_suspects(1000 + cardinality(job_ids));

  with expired as (
    select x.id, x.attempt, x.one_left, x.attempt > 1 and (x.one_left or x.repeated) as suspected
    from (
      select j.id, j.attempt,
        _may_be_suspect(j.last_error) and not exists (
          select from suspect p where p.job_id = j.id and p.attempt = j.attempt - 1 offset 0
        ) as repeated,
        j.attempt + 1 >= coalesce(
          j.max_attempts,
          (select q.max_attempts from queue q where q.version = j.settings)) as one_left
      from job j
      where j.id = any (job_ids)
    ) x
  ), outdated as (
    delete from suspect o
    where o.job_id = any (array(select e.id from expired e where not e.suspected))
  )
  insert into suspect as s (job_id, attempt, max_held, since)
  select e.id, e.attempt + 1, case when e.one_left then 1 else 4 end, _now()
  from expired e
  where e.suspected
  on conflict (job_id) do update
  set attempt = excluded.attempt, since = excluded.since, holder = null,
    max_held = case when s.attempt + 1 = excluded.attempt then 1 else excluded.max_held end;
end
$$;
