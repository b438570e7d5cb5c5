-- _sweep_external_ids: checks up to n external ids, deletes those whose job is no longer stored,
-- and returns whether more may be due.
--
-- Locks:  the first row of each id (SKIP LOCKED), then the other rows that it deletes.
create or replace function _sweep_external_ids(n integer)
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
  due record;
  holder bigint;
  checked integer := 0;
begin
  for due in
    select x.queue_id, x.external_id from job_external_id x
    where x.sweep_at <= clock
    order by x.sweep_at
    limit n
    for update skip locked
  loop
    checked := checked + 1;
    holder := _external_id_holder(due.queue_id, due.external_id);
    if holder is null then
      delete from job_external_id x
      where x.external_id = due.external_id and x.queue_id = due.queue_id;
    else
      -- _postponed_side_rows finds the id only through a job that one of its rows names.
      holder := (
        select x.job_id from job_external_id x
        where x.external_id = due.external_id and x.queue_id = due.queue_id
          and (x.job_id = holder) is true
        limit 1);
      update job_external_id x
      set sweep_at = (select * from _next_side_row_check(holder, x.created_at, clock))
      where x.external_id = due.external_id and x.queue_id = due.queue_id and x.number = 1;
    end if;
  end loop;
  return found and checked = n;
end
$$;
