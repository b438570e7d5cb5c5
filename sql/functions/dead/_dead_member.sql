-- _dead_member: finds a dead member of a tree. stored_id is job_id for a dead job, and otherwise
-- the id of the job's dead letter.
--
-- Notes:  A claimed dead letter is omitted, because its worker is dealing with the failure. So is
--         a suspended one.
create or replace function _dead_member(job_id bigint)
returns table (stored_id bigint, parent_id bigint)
language plpgsql
stable
rows 1
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return query select d.id, d.parent_id from dead_job d where d.id = _dead_member.job_id;
  if found then
    return;
  end if;
  return query
  select l.job_id, _linked_parent(l.on_id)
  from link l
  cross join lateral (
    select from job j
    where j.id = l.job_id and j.lease_until is null and j.run_at < 'infinity'
    offset 0
  ) j
  where l.on_id = _dead_member.job_id and l.on_id > 0 and _is_letter_link(l.child, l.outcome);
end
$$;
