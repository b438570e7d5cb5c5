-- _can_run: returns whether a job is live and can still run. Only such a job absorbs new work.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  A job cannot run if it has expired, if the lease of its last attempt has expired, or if a
--         failed prerequisite cancels it. It stays in table job until a sweep or claim ends it.
--         A job has at most 1000 dependencies, which are older than its children, so the first 1000
--         links suffice unless on_dead also applies to the children.
create or replace function _can_run(job_id bigint)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  subject record;
begin
  select j.expires_at, j.lease_until, j.attempt, j.max_attempts, j.settings, j.linked, j.on_dead
  into subject
  from job j where j.id = _can_run.job_id;
  if not found or subject.expires_at <= clock then
    return false;
  elsif subject.lease_until <= clock then
    return subject.attempt < coalesce(subject.max_attempts,
      (select q.max_attempts from queue q where q.version = subject.settings));
  elsif subject.linked and subject.lease_until is null then
    return not exists (
      select
      from (
        select k.child, k.outcome from link k where k.job_id = _can_run.job_id
        order by k.job_id desc, -k.on_id desc limit 1000
      ) l
      where l.outcome <> 'acked' and coalesce(subject.on_dead = 'cancel', not l.child));
  end if;
  return true;
end
$$;
