-- _job_of_letter: returns the id of the job that a dead letter describes, or null if that job has
-- no links.
--
-- Notes:  The id in the payload is not used, because an import does not change it.
create or replace function _job_of_letter(letter_id bigint)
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
  return (
    select l.on_id from link l
    where l.job_id = letter_id and _is_letter_link(l.child, l.outcome)
      and (exists (select from link k where k.job_id = l.on_id offset 0)
        or exists (
          select from link k
          where k.on_id = l.on_id and k.on_id > 0 and k.job_id not in (letter_id, _tombstone())
          offset 0))
    limit 1);
end
$$;
