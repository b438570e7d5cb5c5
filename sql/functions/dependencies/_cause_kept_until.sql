-- _cause_kept_until: returns until when the failures that cancel a job can be undone by a redrive,
-- or null if none of them can.
--
-- Notes:  The retention of a dead job or dead letter can change, so the result is _until_cause_ends
--         while one is stored. _review_cancelled_job calculates it again once they are deleted.
create or replace function _cause_kept_until(job_id bigint)
returns timestamptz
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  clock constant timestamptz := _now();
  failed_id bigint;
  kept_until timestamptz;
begin
  for failed_id in select l.on_id from link l where l.job_id = job_id and l.outcome <> 'acked' loop
    kept_until := greatest(kept_until, case
      when exists (select from dead_job d where d.id = failed_id) then _until_cause_ends()
      when exists (
        select from _successor(failed_id) letter (id), _stored_job(letter.id, clock) s
        where s.state <> 'acked') then _until_cause_ends()
      else (
        select d.keep_until from done_job d
        where d.id = failed_id and d.keep_until > clock and d.restore_data ? 'cause'
        limit 1)
    end);
    exit when kept_until = _until_cause_ends();
  end loop;
  return kept_until;
end
$$;
