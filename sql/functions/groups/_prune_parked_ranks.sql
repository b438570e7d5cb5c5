-- _prune_parked_ranks: deletes up to n of a tenant's first hints, until one still applies.
--
-- Locks:  those rows (SKIP LOCKED).
create or replace function _prune_parked_ranks(queue_id bigint, key text, n bigint)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  hint record;
  outdated tid[];
begin
  for hint in
    select p.ctid, exists (
        select from job j
        where j.id = p.job_id
          -- As a row, these columns cannot make the planner choose the index job_line.
          and row(j.turn, j.lane_id, j.resume_at, j.group_key) is not distinct from
            row(_turn_parked_group(), p.lane_id, p.group_position, p.group_key)
        offset 0) as applies
    from parked_rank p
    where p.queue_id = _prune_parked_ranks.queue_id and p.group_key = key
    order by p.lane_id desc, p.group_position, p.job_id
    limit n
  loop
    exit when hint.applies;
    outdated := outdated || hint.ctid;
  end loop;
  if outdated is not null then
    delete from parked_rank p
    where p.ctid = any (array(
      select x.ctid from parked_rank x where x.ctid = any (outdated) for update skip locked));
  end if;
end
$$;
