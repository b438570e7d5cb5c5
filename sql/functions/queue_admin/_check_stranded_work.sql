-- _check_stranded_work: rejects the drop of a queue that has dead jobs or jobs that a death has
-- cancelled, which could then never return, or that an on_failure names.
--
-- Raises: JQ004.
-- Notes:  No index has the queue of an on_failure, so all jobs with that option are read. Dead jobs
--         and dead letters count, because they can return and die again.
create or replace function _check_stranded_work(target queue)
returns void
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  named_by text;
begin
  if exists (select from dead_job d where d.queue_id = target.id) then
    raise exception 'the queue has dead jobs'
      using errcode = 'JQ004',
        detail = format('queue "%s"', target.name),
        hint = 'Redrive or discard them, or use force => true. They can then never be redriven.';
  end if;

  -- The index of expiry days has these jobs together. That of the queue has all its history.
  select format('job %s', d.id) into named_by
  from (
    select x.id, x.queue_id from done_job_expiring x
    where (x.keep_until at time zone 'UTC')::date = (_until_cause_ends() at time zone 'UTC')::date
    offset 0
  ) d
  where d.queue_id = target.id
  limit 1;
  if found then
    raise exception 'the queue has cancelled jobs that a redrive would restore'
      using errcode = 'JQ004',
        detail = format('%s of queue "%s"', named_by, target.name),
        hint = 'Redrive or discard the dead jobs that they waited for, or use force => true.';
  end if;

  select format('schedule "%s"', o.schedule) into named_by
  from schedule_option o
  where o.options #>> '{on_failure,queue}' = target.name
    -- A DELETE on the view schedules leaves the options behind.
    and exists (
      select from schedule s where s.name = o.schedule and s.queue <> target.name offset 0)
  union all
  select format('job %s', h.job_id)
  from failure_hook h
  where h.job_id > 0 and h.on_failure ->> 'queue' = target.name
    and (exists (select from job j where j.id = h.job_id offset 0)
      or exists (select from dead_job d where d.id = h.job_id offset 0))
  union all
  select format('dead letter %s', f.letter_id)
  from follow_up f
  where f.letter_id is not null and f.queue = target.name
    and exists (select from job j where j.id = f.letter_id offset 0)
  limit 1;
  if found then
    raise exception 'the queue receives follow-up jobs'
      using errcode = 'JQ004',
        detail = format('the on_failure of %s names queue "%s"', named_by, target.name),
        hint = 'Finish or remove the jobs and schedules that name it, or use force => true. Their '
          'follow-up jobs are then lost.';
  end if;
end
$$;
