-- _replacement_timing: describes how a replacement chooses its run time and retention, or returns
-- null if the call cannot be deferred; see table replacement.
--
-- Notes:  A call can inherit these values from the previous one, so it supersedes only a call with
--         the same timing.
create or replace function _replacement_timing(r job_request, keep_done interval)
returns text
language plpgsql
stable
set search_path from current
as $$
begin
  -- The caller of a direct enqueue may read the job next.
  if pg_trigger_depth() = 0 then
    return null;
  end if;
  -- A link can fail, and a window can end before the commit.
  if num_nonnulls(r.parent_id, r.depends_on, _dedup_window(r.dedup_mode, r.dedup_for)) > 0 then
    return null;
  end if;
  -- The table has no columns for these options.
  if _has_initial_state(r.options) or _has_side_options(r.options) then
    return null;
  end if;
  return case
    when r.dedup_mode = 'debounce' then 'debounce'
    when num_nonnulls(r.delay, r.run_at) > 0 then 'explicit'
    else 'priority ' || r.priority
  end || coalesce(' keep ' || keep_done, '');
end
$$;
