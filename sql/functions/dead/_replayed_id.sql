-- _replayed_id: returns the id that the job of a dead letter had, or null if that is unknown.
--
-- Notes:  Any producer can write an id into a payload, and an import does not change it. So the id
--         counts only if the dead letter has inherited an error from that job (_link_dead_letter).
create or replace function _replayed_id(letter_id bigint)
returns bigint
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return coalesce(_job_of_letter(letter_id), (
    select e.failed_job_id
    from job j
    cross join lateral (select x.failed_job_id from job_error x where x.job_id = j.id offset 0) e
    where j.id = letter_id and to_jsonb(e.failed_job_id) = j.payload -> 'job_id'
      and not exists (select from _stored_job(e.failed_job_id, '-infinity'))
    limit 1));
end
$$;
