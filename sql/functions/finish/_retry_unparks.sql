-- _retry_unparks: retries up to n unparks recorded in passed_over. It returns the number of
-- dependency records processed plus the number of group jobs unparked.
--
-- Locks:  the passed_over rows (SKIP LOCKED); as _unpark_dependents and _unpark_group_jobs.
-- Raises: nothing.
-- Notes:  A job that is still locked is recorded again.
create or replace function _retry_unparks(queue_id bigint, n integer)
returns bigint
language plpgsql
volatile
set search_path from current
set jit = off
as $$
declare
  items loose_end[];
  ended bigint[];
begin
  with taken as (
    delete from passed_over p
    where p.ctid = any (array(
      select x.ctid
      from passed_over x
      where x.queue_id = _retry_unparks.queue_id
      limit n
      for update skip locked))
    returning p.group_key, p.job_id
  )
  select
    array_agg(_slot_item(_retry_unparks.queue_id, t.group_key))
      filter (where t.group_key is not null),
    array_agg(t.job_id) filter (where t.job_id is not null)
  into items, ended
  from taken t;
  if ended is not null then
    perform _unpark_dependents(ended);
  end if;
  return coalesce(cardinality(ended), 0)
    + case when items is null then 0 else _unpark_group_jobs(items) end;
end
$$;
