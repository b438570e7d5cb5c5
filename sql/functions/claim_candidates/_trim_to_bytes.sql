-- _trim_to_bytes: returns the jobs up to the one at which their size exceeds max_bytes.
create or replace function _trim_to_bytes(ctids tid[], max_bytes bigint)
returns tid[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return ctids[1:coalesce((
    select x.idx
    from (
      select u.idx,
        sum((select _payload_bytes(j.payload, j.headers) from job j where j.ctid = u.ctid))
          over (order by u.idx rows unbounded preceding) as bytes
      from unnest(ctids) with ordinality u (ctid, idx)
    ) x
    where x.bytes > max_bytes
    limit 1), cardinality(ctids))];
end
$$;
