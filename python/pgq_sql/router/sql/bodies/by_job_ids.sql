-- A shard ignores the ids of other shards, so each receives and validates the whole array.
begin
  return query
  select r.*
  from unnest(coalesce(
      (select array_agg(distinct _route_job(j)) from unnest(job_ids) j), array[0])) s,
    _on_{name}(s, false, job_ids) r
  order by r.job_id;
end
