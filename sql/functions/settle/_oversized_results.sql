-- _oversized_results: returns the jobs whose result would be stored and exceeds max_payload.
create or replace function _oversized_results(ids bigint[], results jsonb[])
returns bigint[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return array(
    select u.id
    from unnest(ids, results) u (id, result)
    cross join lateral (
      select q.max_payload
      from job j
      join queue q on q.version = j.settings
      where j.id = u.id and num_nonnulls(j.keep_done, j.parent_id) > 0
      offset 0
    ) l
    where octet_length(u.result::text) > l.max_payload);
end
$$;
