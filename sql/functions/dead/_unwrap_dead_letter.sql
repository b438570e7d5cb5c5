-- _unwrap_dead_letter: replaces a locked dead letter with a row of dead_job, and returns its id.
-- `members` has the ids of the jobs that are redriven together with it.
--
-- Locks:  as _clear_side_rows and _clean_up_jobs. The caller has locked the job's live parent.
-- Raises: as _read_dead_letter.
-- Notes:  The job gets its old id if that is known. If its parent has ended or stays in dead_job,
--         it continues without one.
--         The dead letter leaves no history, and the job goes to the end of its group.
create or replace function _unwrap_dead_letter(letter_id bigint, members bigint[])
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  dead dead_job := _read_dead_letter(letter_id);
  keeps_id constant boolean := dead.id is not null;
  ended record;
begin
  if _job_of_letter(letter_id) is not null then
    delete from link l where l.job_id = letter_id and -l.on_id = -dead.id;
    dead.linked := true;
    dead.parent_id := _linked_parent(dead.id);
    if dead.parent_id <> all (members)
      and exists (select from dead_job d where d.id = dead.parent_id)
      or _is_superseded(dead.parent_id)
    then
      dead.parent_id := null;
    end if;
  end if;
  if keeps_id then
    perform _clear_side_rows(dead.id);
  else
    dead.id := _next_job_id();
  end if;
  dead.dead_at := _now();
  dead.attempt := 0;
  dead.blocks := false;
  insert into dead_job values (dead.*);

  delete from job j
  where j.id = letter_id
  returning j.linked or j.parent_id is not null or _has_pending_link_flags() as linked,
    _cleanup_item(j.id, j.lane_id, j.dedup_key, j.group_key, j.awaited) as item
  into ended;
  if ended.linked or (ended.item).job_id > 0 then
    perform _clean_up_jobs('acked', array[ended.item], array[letter_id], array[letter_id]);
  end if;
  perform _forward_side_rows(letter_id, dead.id, replay => true);
  if keeps_id then
    -- The dead letter's errors would make get_result report the job as dead once it has ended.
    perform _clear_side_rows(letter_id);
  end if;
  return dead.id;
end
$$;
