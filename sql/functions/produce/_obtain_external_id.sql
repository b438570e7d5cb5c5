-- _obtain_external_id: reserves an external id and returns null, or returns the job that it names.
--
-- Locks:  as _supersede for a job that yields the id; a free external id. Waits for another
--         transaction that has reserved the id. Call it before locking dedup keys and jobs.
--         If the next claims would cancel the job that has the id: the rows of that job and of its
--         unfinished prerequisites, in id order; as _apply_on_dead.
-- Raises: 40001 above READ COMMITTED if the id was taken or swept after the snapshot; the
--         warning 01JQ1 if it names a job that on_dead has cancelled; as _supersede.
-- Notes:  After reserving, the caller inserts the job and calls _assign_external_id.
create or replace function _obtain_external_id(
  queue_id bigint,
  external_id text,
  depends_on bigint[] default null
)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  existing record;
  pending bigint[];
begin
  loop
    select h.job_id, h.holder, _yields_external_ids(h.holder, depends_on) as yields
    into existing
    from (
      select x.job_id,
        case when x.job_id <> _no_job() then _external_id_holder(queue_id, external_id) end
      from job_external_id x
      where x.external_id = external_id collate "C" and x.queue_id = queue_id and x.number = 1
      offset 0
    ) h (job_id, holder);
    if not found then
      insert into job_external_id (queue_id, job_id, number, created_at, external_id)
      values (queue_id, _no_job(), 1, _now(), external_id)
      on conflict do nothing;
      exit when found;
    else
      if pending is null then
        pending := _pending_cancellations(existing.holder);
        if pending is not null then
          begin
            perform from job j where j.id = any (pending) order by j.id for update;
            -- Each call cancels those jobs whose prerequisites have ended.
            perform _apply_on_dead(pending) from unnest(pending);
            if not _yields_external_ids(existing.holder, depends_on) then
              raise exception 'the job keeps its external id' using errcode = 'JQ004';
            end if;
          exception when sqlstate 'JQ004' then
            null; -- A redrive can still save the job, so only a new job justifies cancelling it.
          end;
          continue;
        end if;
      end if;
      exit when existing.job_id = _no_job()
        or existing.holder is not null and existing.yields is not true;
      if existing.yields then
        continue when not _supersede(existing.holder);
      end if;
      -- `is not distinct from` keeps the planner from using the index on job_id.
      perform from job_external_id x
      where x.external_id = external_id collate "C" and x.queue_id = queue_id and x.number = 1
        and x.job_id is not distinct from existing.job_id
      for update;
      continue when not found;
      delete from job_external_id x
      where x.external_id = external_id collate "C" and x.queue_id = queue_id;
    end if;
  end loop;
  if not existing.yields then
    raise warning 'the external id names a job that on_dead has cancelled, so no job was added'
      using errcode = '01JQ1',
        detail = format('job %s', existing.holder),
        hint = 'Redrive the failed job, which restores this one. To start again, first remove the '
          'failed job with discard_dead, and this one with discard_done if history keeps it.';
  elsif depends_on is not null or pending is not null then
    perform _warn_of_failed_dependency(u.id)
    from unnest(coalesce(pending, array[existing.holder])) u (id);
  end if;
  return existing.holder;
end
$$;
