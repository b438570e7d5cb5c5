-- _claim_within_bytes: calls claim, or claim_group if `together` is set, within _max_bytes.
--
-- Locks:  as claim and claim_group.
-- Raises: as claim and claim_group.
-- Notes:  With `spend`, the jobs are subtracted from _max_bytes. The last queue of a call skips
--         that, because measuring a compressed payload is expensive.
create or replace function _claim_within_bytes(
  queue text,
  worker text,
  n integer,
  visibility_timeout interval,
  together boolean,
  spend boolean
)
returns setof claimed_job
language plpgsql
volatile
set search_path from current
as $$
begin
  if n > 1 and _max_bytes() is not null then
    n := _plain_jobs_within_bytes((_find_queue(queue)).id, n);
  end if;
  if together then
    return query
    select * from claim_group(queue, worker, n, visibility_timeout) c
    where not spend or _spend_bytes(c.payload, c.headers);
  else
    return query
    select * from claim(queue, worker, n, visibility_timeout) c
    where not spend or _spend_bytes(c.payload, c.headers);
  end if;
end
$$;
