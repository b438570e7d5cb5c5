-- _next_in_tenants: returns the ctids of the jobs that may run next in groups with several slots.
-- Those of one group are ordered by priority, and then by position.
--
-- Locks:  none. The caller must take the group locks before the calling statement begins.
-- Notes:  The arguments are those of _next_in_groups. Only running jobs use slots here.
--         No index orders a group by priority. So the candidates are its oldest jobs, and the more
--         urgent ones that three bounded searches find.
create or replace function _next_in_tenants(
  target queue,
  groups text[],
  shares integer[],
  tail timestamptz,
  clock timestamptz,
  run integer
)
returns tid[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  max_own constant integer := 200;
  max_urgent constant integer := 1000;
begin
  return array(
    -- 1. Decide how many jobs each tenant can start. A batch needs only one free slot.
    with tenant as materialized (
      select g.key, g.idx, coalesce(run, least(g.share, slots.free)) as n, oldest.*
      from unnest(groups, shares) with ordinality g (key, share, idx)
      cross join lateral (
        -- A group with unlimited slots needs no count, and can have many holders.
        select target.group_limit - count(*) as free
        from _holders_in_group(target.id, g.key, tail) h
        where target.group_limit < unlimited() and h.lease_until is not null
      ) slots
      -- 2. Read its oldest jobs in each state.
      cross join lateral (
        select array_agg(o.ctid) as ctids, min(o.lane_id) as lowest_lane
        from (
          (
            select h.ctid, h.lane_id
            from _holders_in_group(target.id, g.key, tail) h
            where h.run_at <= clock and h.lease_until is null
            order by h.run_at
            limit coalesce(run, least(g.share, slots.free)) + _holder_lookahead()
          )
          union all
          select w.ctid, w.lane_id
          from (values (_turn_queued()), (_turn_unparked())) state (turn)
          cross join lateral (
            select x.ctid, x.lane_id
            from (
              select * from _waiting_in_group(target.id, g.key, state.turn, tail, clock) y
              where y.run_at <= clock and (y.expires_at is null or y.expires_at > clock)
              -- _evaluate_next_in_groups may have left some of the first jobs unevaluated.
              limit coalesce(run, least(g.share, slots.free)) + 10
            ) x
            where not x.unevaluated
            limit coalesce(run, least(g.share, slots.free))
          ) w
        ) o
        where slots.free > 0
      ) oldest
      -- A dead job that blocks the group takes all slots. The subquery runs once, and saves the
      -- lookup for each group if no group of the queue is blocked.
      where slots.free > 0 and not exists (
        select from dead_job d
        where exists (select from dead_job x where x.queue_id = target.id and x.blocks)
          and d.queue_id = target.id and d.group_key = g.key and d.blocks
        offset 0)
    ), urgent as materialized (
      -- 3. The tenants share one scan of the higher lanes, which goes only as far as they need.
      select j.ctid, j.group_key, l.id as lane_id
      from _lane_heads(target.id, clock) l
      cross join lateral (
        select * from _due_in_lane(l.id, l.head, l.head_id, clock) x where x.ready limit max_urgent
      ) j
      where l.id > (select min(t.lowest_lane) from tenant t)
      limit max_urgent
    )
    select chosen.ctid
    from tenant t
    -- 4. If the highest lane that has work is above its oldest jobs, search for its jobs there.
    cross join (select (select u.lane_id from urgent u limit 1)) top (lane_id)
    cross join lateral (
      select array(
        select o.ctid
        from (
          select * from _waiting_in_group(target.id, t.key, _turn_queued(), tail, clock) w
          where t.lowest_lane < top.lane_id
          limit max_own
        ) o
        where o.lane_id = top.lane_id and o.run_at <= clock and not o.unevaluated
        limit t.n)
      offset 0
    ) own (ctids)
    cross join lateral (
      select own.ctids || array(
        select u.ctid from urgent u
        where t.lowest_lane < top.lane_id and cardinality(own.ctids) < t.n and u.group_key = t.key
        limit t.n)
      offset 0
    ) higher (ctids)
    -- Round robin gives a tenant its turn if its newest job is in the lane. If backlogs hide the
    -- others from both searches, that job uses the turn.
    left join lateral (
      select w.ctid, w.lane_id
      from job w
      where t.lowest_lane < top.lane_id and higher.ctids = '{}'
        and _queue_of(w.lane_id) = target.id and w.group_key = t.key and w.turn = _turn_queued()
        and _group_position(w) between tail and clock
      order by _group_position(w) desc, w.id desc
      limit 1
    ) newest on newest.lane_id = top.lane_id
    -- 5. Choose the first of these jobs.
    left join lateral _first_parked(target.id, t.key, 1, clock) parked on true
    cross join lateral (
      select j.ctid, j.lane_id, _group_position(j) as group_position, j.id
      from job j
      where j.ctid = any (t.ctids || higher.ctids || newest.ctid)
        and j.run_at <= clock
        and not _needs_evaluation(j.linked, j.children)
        and (j.expires_at is null or j.expires_at > clock)
        -- No job passes a parked one, or new jobs could starve those. A slot holder may, because
        -- its slot does not count as free, so that job may never be unparked.
        and ((-j.lane_id, _group_position(j), j.id)
            > (-parked.lane_id, parked.group_position, parked.id)
          and j.turn <> _turn_holds_slot()) is not true
      order by j.lane_id desc, _group_position(j), j.id
      limit t.n
    ) chosen
    order by t.idx, chosen.lane_id desc, chosen.group_position, chosen.id);
end
$$;
