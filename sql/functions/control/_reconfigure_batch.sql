-- _reconfigure_batch: gives those of the given jobs that still match a filter the current settings
-- of their queue.
--
-- Locks:  rows of dead_job in id order, and then as _lock_jobs; none in a dry run.
-- Notes:  A job stores the keep_done that applies, so only a value other than its queue's is known
--         to be its own. A changed expires_in counts from now at the earliest, so that no job
--         expires at once. An expired job stays expired, because a watermark may have passed it.
create or replace function _reconfigure_batch(filter jsonb, ids bigint[], dry_run boolean)
returns table (job_id bigint, outcome text)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock timestamptz;
begin
  if not dry_run then
    perform _apply_job_replacement(id) from unnest(ids) id;
    perform from dead_job d where d.id = any (ids) order by d.id for update;
    perform _lock_jobs(ids, descendants => false);
    ids := _still_matching(filter, ids);
    clock := _now();
    -- The start of an attempt is otherwise calculated from the visibility timeout.
    perform _record_start(j.id, j.token, s.started_at)
    from job j, _attempt_start(j) s
    where j.id = any (ids) and j.lease_until is not null;

    update job j
    set payload = coalesce(
        case when _is_dead_letter(j.payload) then _reconfigured_letter(j.payload) end, j.payload),
      (settings, keep_done, expires_at) = (
        select coalesce(q.version, j.settings),
          case when j.keep_done is not distinct from o.keep_done and q.current then q.keep_done
            else j.keep_done end,
          case when j.expires_in is null and o.expires_in is distinct from q.expires_in
            and q.current and (j.expires_at <= clock) is not true
          then greatest(_due_before_wait(j.id, coalesce(j.resume_at, j.run_at)), clock)
            + q.expires_in
          else j.expires_at end
        from queue o
        left join lateral (select * from queue v where v.id = o.id and v.current offset 0) q on true
        where o.version = j.settings)
    where j.id = any (ids);

    update dead_job d
    set (settings, keep_done) = (
      select q.version,
        case when d.keep_done is not distinct from o.keep_done then q.keep_done else d.keep_done end
      from queue o
      cross join lateral (
        select * from queue v where v.id = o.id order by v.current desc, v.version desc limit 1) q
      where o.version = d.settings)
    where d.id = any (ids);
  end if;
  return query select unnest(ids), 'reconfigured';
end
$$;
