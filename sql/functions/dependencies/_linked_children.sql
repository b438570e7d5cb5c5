-- _linked_children: returns the ids of a job's first n children after an id, in id order.
--
-- Notes:  The result is empty once the parent has ended permanently, which deletes its links.
--         If direction is -1, the order is descending.
create or replace function _linked_children(
  parent_id bigint,
  after bigint,
  n integer,
  direction integer default 1
)
returns bigint[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set enable_sort = off
set jit = off
as $$
begin
  if direction < 0 then
    return array(
      select l.on_id from link l
      where l.job_id = parent_id and -l.on_id > -after and l.child
      order by -l.on_id
      limit n);
  end if;
  return array(
    select l.on_id from link l
    where l.job_id = parent_id and -l.on_id < -greatest(after, 0) and l.child
    order by -l.on_id desc
    limit n);
end
$$;
