-- _flag_linked: sets job.linked, so that claims evaluate the jobs and settling updates their links.
--
-- Locks:  the job rows, in id order; as _park_dependents and _unpark_dependents.
-- Raises: 40001 above READ COMMITTED, if a job changed after the snapshot.
-- Notes:  Normally runs at commit, so some of the jobs may have ended since they were linked.
create or replace function _flag_linked(ids bigint[])
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  alive constant bigint[] := array(
    select j.id from job j where j.id = any (ids) order by j.id for no key update);
  -- The jobs that have a child or dependency. They are sorted, so that width_bucket can find an id
  -- by binary search.
  to_evaluate constant bigint[] := array(
    select u.id
    from unnest(alive) u (id)
    where exists (
      select from link l where l.job_id = u.id and not _is_letter_link(l.child, l.outcome) offset 0)
      -- A running parent that a wait woke early keeps children = 0, which a retry needs.
      -- Unlike a job that gains its first child, it has a child from an older transaction.
      and not exists (
        select
        from (select j.id from job j
          where j.id = u.id and j.children = 0 and j.lease_until is not null offset 0) j
        cross join lateral (
          select from link l
          where l.job_id = j.id and l.child and age(l.xmin) > 0
          order by l.job_id desc, -l.on_id desc
          limit 1
        ) l
        offset 0)
      -- A running parent that gains only a dependent stays evaluated, or it would run again.
      and not exists (
        select from job j
        where j.id = u.id and case when j.children > 0 and j.lease_until is not null then (
          select count(*) = j.children and count(l.outcome) = j.children
          from link l where l.job_id = j.id and l.child) end
        offset 0)
    order by u.id);
  gone constant bigint[] := array(select unnest(ids) except select unnest(alive));
begin
  -- 1. Flag the live jobs. A job in to_evaluate gets a turn, which hides it from the plain claim,
  -- and becomes unevaluated. A job without prerequisites counts as evaluated and keeps its position
  -- in its group.
  update job j
  set linked = true,
    turn = case when j.id = to_evaluate[width_bucket(j.id, to_evaluate)]
      then coalesce(j.turn, _turn_queued()) else j.turn end,
    children = case when j.id = to_evaluate[width_bucket(j.id, to_evaluate)] then null
      else coalesce(j.children, 0) end
  where j.id = any (alive)
    -- Skip a row only if this transaction has written it and it is already flagged in that way.
    -- Writing the others makes a deleter with an older snapshot fail instead of missing a link.
    and (j.linked and _written_by_this_xact(j.xmin)
      and (j.id is distinct from to_evaluate[width_bucket(j.id, to_evaluate)]
        or j.turn is not null and j.children is null)) is not true;

  -- 2. A job that has ended could not see the new links. If it failed, copy the outcome from its
  -- tombstone (see table link). In either case, unpark its dependents.
  if cardinality(gone) > 0 then
    update link l
    set (outcome, error) = (
      select t.outcome, t.error from link t where t.job_id = _tombstone() and t.on_id = l.on_id)
    where l.on_id = any (gone)
      and l.on_id > 0
      and l.job_id <> _tombstone()
      and l.outcome is null
      and not _is_predecessor_link(l.child, l.result)
      and exists (select from link t where t.job_id = _tombstone() and t.on_id = l.on_id offset 0);
    perform _unpark_dependents(gone);
  end if;

  -- 3. Park the jobs that now have an unfinished prerequisite.
  perform _park_dependents(alive);
end
$$;
