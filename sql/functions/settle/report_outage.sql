-- report_outage: records that these leases have expired because the database was unavailable.
--
-- Locks:  the job rows, in id order; as _undo_crash.
-- Raises: 22023 for a null job id or token, or arrays of different lengths.
-- Notes:  Claims use up tokens without an attempt, when they revoke an expired lease or release a
--         suspect. The lease can therefore be recorded under a higher token than the given one.
create or replace function report_outage(job_ids bigint[], tokens bigint[])
returns void
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  lease record;
  subject job;
  crash crash_count;
begin
  if _is_open_to_public() then
    perform _check_caller('report_outage');
  end if;
  perform _check_settle_arrays(job_ids, tokens, '{}', '{}');
  for lease in
    select distinct u.id, u.token from unnest(job_ids, tokens) u (id, token) order by 1, 2
  loop
    -- Unlike FOR UPDATE, this does not wait for require_lease.
    select * into subject from job j where j.id = lease.id and j.token >= lease.token
    for no key update;
    -- A refunded lease has added no crash, so the job's count is that of earlier leases.
    continue when not found or _is_refunded(lease.id, lease.token);

    select * into crash
    from crash_count c
    where c.job_id = lease.id and c.token >= lease.token
      and _crash_count_applies(subject, c.token, c.attempt) and _may_be_suspect(subject.last_error);
    if found then
      perform _undo_crash(crash);
      insert into stopping_lease values (crash.job_id, -crash.token) on conflict do nothing;
    elsif subject.lease_until <= _now() then
      -- The lease has not been recovered yet.
      insert into stopping_lease values (subject.id, -subject.token) on conflict do nothing;
    end if;
  end loop;
end
$$;

comment on function report_outage is $comment$
Records that these leases have expired in an outage of the database, so that they are no crashes.

Call it after reconnecting, for the leases that you have lost because their renewals failed. Each
still uses an attempt, but does not count towards `max_crashes` or make the job a suspect. The job
may have been recovered or claimed again in the meantime.

The function ignores valid leases and jobs that have ended. That includes a job which the recovery
has dead-lettered, because it was one crash short of `max_crashes`. The call can be repeated.

Arguments:
  job_ids: The jobs, as `claim` returned them.
  tokens: The token of each job's lease. All arrays must have the same length.

Errors: 22023.

Example:
  select pgq_sql.report_outage(job_ids => '{1}', tokens => '{1}');
$comment$;
