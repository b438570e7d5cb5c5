-- _choose_within_limits: selects the jobs for one round of a claim from a queue with named limits.
-- `refused_id` is the next job if that does not fit. The rest is as in _choose_candidates.
--
-- Locks:  as _choose_candidates and _admit_candidates. The caller holds the locks of the limits.
-- Notes:  With groups, a part of a batch is not the batch that a smaller claim would take: groups
--         lend priority, and round robin moves its cursor past all candidates. So if a batch does
--         not fit, this function selects a smaller one. It makes at most four selections.
create or replace function _choose_within_limits(
  target queue,
  limits text[],
  n integer,
  max_bytes bigint,
  linked boolean,
  together boolean,
  round integer,
  write_limit bigint,
  inout use_round_robin boolean,
  out free bigint[],
  out candidates tid[],
  out clock timestamptz,
  out skipped_jobs integer,
  out reached_target boolean,
  out jobs_may_remain boolean,
  out states group_state[],
  out ids bigint[],
  out keys text[],
  out refused_id bigint
)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  place constant limit_place := _own_place(target.id, limits, _now());
  -- This is empty for a queue without groups.
  cursors constant group_cursor[] := array(select c from _group_cursors(target.id) c);
  -- While the queue waits, one job is enough to find out whether anything has changed.
  size integer := case when place.fits_at > _now() then 1 else n end;
  chosen record;
  fit record;
  is_final boolean;
begin
  loop
    chosen := _choose_candidates(
      target, size, max_bytes, linked, together, round, write_limit, use_round_robin);
    if cardinality(chosen.free) > 0 then
      chosen.candidates := _merge_candidates(chosen.free, chosen.candidates);
    end if;
    fit := _admit_candidates(target.id, limits, chosen.candidates, size, place.since, chosen.clock);

    if fit.refused_id is null then
      -- The selection fits. If it was the single job of a waiting queue, more may fit.
      is_final := size = n or refused_id is not null or fit.ids is null;
      size := n;
    else
      -- The first part of the selection is correct if the jobs have no groups, or form one batch.
      refused_id := fit.refused_id;
      is_final := size = 1 or together or cursors = '{}';
      size := case size when n then greatest(cardinality(fit.admitted), 1) else 1 end;
    end if;
    -- Groups that have started no job keep their turn.
    if not is_final or fit.refused_id is not null and fit.ids is null then
      perform _move_group_cursor(c.lane_id, c.step + 1, saved.group_key)
      from _group_cursors(target.id) c
      join unnest(cursors) saved on saved.lane_id = c.lane_id and saved.group_key <> c.group_key;
    end if;
    exit when is_final;
  end loop;

  use_round_robin := chosen.use_round_robin;
  free := '{}';
  candidates := fit.admitted;
  clock := chosen.clock;
  skipped_jobs := chosen.skipped_jobs;
  reached_target := chosen.reached_target;
  jobs_may_remain := chosen.jobs_may_remain;
  states := chosen.states;
  ids := fit.ids;
  keys := fit.keys;
end
$$;
