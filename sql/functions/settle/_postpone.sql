-- _postpone: records an error for each job, releases it, and returns the outcomes in input order.
--
-- Locks:  the job rows, in id order; as _record_errors and release_many.
-- Raises: as release_many.
create or replace function _postpone(
  job_ids bigint[],
  tokens bigint[],
  errors text[],
  delays interval[]
)
returns text[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  item record;
begin
  for item in
    select distinct on (u.id, u.token) u.id, u.token, u.error
    from unnest(job_ids, tokens, errors) with ordinality u (id, token, error, ordinal)
    order by u.id, u.token, u.ordinal
  loop
    -- A job without an error is locked too, so that release_many takes no lock out of order.
    perform from job j
    where j.id = item.id and j.token = item.token and j.lease_until > _now()
    for no key update;
    if found and item.error is not null then
      perform _record_errors(array[item.id], array[item.error]);
      update job j set last_error = left(item.error, 8192) where j.id = item.id;
    end if;
  end loop;
  return array(select outcome from release_many(job_ids, tokens, delays));
end
$$;
