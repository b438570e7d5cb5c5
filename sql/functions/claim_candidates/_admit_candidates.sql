-- _admit_candidates: locks up to n of the first candidates that fit in a queue's named limits.
-- `refused_id` is the job at which it stopped because that does not fit, or null.
--
-- Locks:  the admitted rows (SKIP LOCKED). The caller holds the locks of the limits.
-- Notes:  `since` is that of the queue's place. `ids` and `keys` are the ids and groups of the
--         admitted jobs.
create or replace function _admit_candidates(
  queue_id bigint,
  limits text[],
  candidates tid[],
  n integer,
  since timestamptz,
  clock timestamptz,
  out admitted tid[],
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
  candidate record;
  read_for integer;
  amounts bigint[];
  rooms bigint[];
  spent bigint[] := array_fill(0::bigint, array[cardinality(limits)]);
  needed bigint[] := spent;
begin
  admitted := '{}';
  for candidate in
    select u.ctid, j.*
    from unnest(candidates) u (ctid)
    cross join lateral (
      select x.id, x.group_key, _priority_of(x.lane_id) as priority, x.headers -> 'cost' as cost
      from job x where x.ctid = u.ctid
      offset 0
    ) j
  loop
    -- The room depends on the position in the line. A paused limit has none.
    if candidate.priority is distinct from read_for then
      read_for := candidate.priority;
      select array_agg(l.amount),
        array_agg(case when l.paused_until is null then l.amount - l.used - r.cost::bigint end)
      into amounts, rooms
      from unnest(limits) u (name)
      left join lateral _limit_state(u.name, clock) l on true
      cross join lateral (
        -- Once there is room for a job of a higher priority, its queue claims first, since it may
        -- have more such jobs.
        select least(l.amount, coalesce(sum(
          case when p.priority > candidate.priority and p.fits_at <= clock then l.amount
            else p.cost end), 0))
        from _places_ahead(l.line, l.amount, l.span, queue_id, candidate.priority, since, clock) p
        where p.is_near
      ) r (cost);
    end if;
    for i in 1..cardinality(limits) loop
      -- A job that costs more than the whole amount fits in an empty window.
      needed[i] := spent[i] + least(_job_cost(candidate.cost, limits[i]), amounts[i]);
      -- A job that costs nothing fits even if the room is negative.
      if rooms[i] is null or needed[i] > greatest(rooms[i], spent[i]) then
        refused_id := candidate.id;
        return;
      end if;
    end loop;

    -- Locking comes last, so that a claim that admits nothing writes nothing.
    continue when _try_lock_ready(array[candidate.ctid], 1, clock) = '{}';
    admitted := admitted || candidate.ctid;
    ids := ids || candidate.id;
    keys := keys || candidate.group_key;
    exit when cardinality(admitted) = n;
    spent := needed;
    -- A start ends the queue's place, so the room of its further jobs must be read again.
    if since is not null then
      since := null;
      read_for := null;
    end if;
  end loop;
end
$$;
