-- _dead_tree_ids: returns the given dead jobs and dead letters, and those of the other dead members
-- of their trees. Each tree starts at the highest dead ancestor.
--
-- Notes:  If orphans is true, the given ids come first. Otherwise the ids are sorted, and a tree is
--         omitted if it starts at a dead job whose parent has ended for good. A dead letter needs
--         no parent, so a given one is always returned with its descendants.
create or replace function _dead_tree_ids(ids bigint[], orphans boolean)
returns bigint[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set enable_hashjoin = off
set enable_mergejoin = off
set jit = off
as $$
declare
  letters constant bigint[] := array(select j.id from job j where j.id = any (ids));
  letter_jobs constant bigint[] :=
    array_remove(array(select _job_of_letter(u.id) from unnest(letters) u (id)), null);
  members bigint[];
begin
  if letter_jobs = '{}' and not exists (
    select from dead_job d where d.id = any (ids) and num_nonnulls(d.linked, d.parent_id) > 0)
  then
    return ids;
  end if;
  members := array(
    with recursive up (id, stored_id, parent_id) as (
      select u.id, m.* from unnest(ids || letter_jobs) u (id), _dead_member(u.id) m
      union
      select u.parent_id, m.* from up u, _dead_member(u.parent_id) m
    ), down (id, stored_id) as (
      select u.id, u.stored_id
      from up u
      where u.id in (select unnest(letter_jobs))
        or not exists (select from _dead_member(u.parent_id))
          and (orphans or u.parent_id is null or u.stored_id <> u.id
            or _linked_parent(u.id) is not null and not _is_superseded(u.parent_id)
            or exists (select from job j where j.id = u.parent_id offset 0))
      union
      select l.on_id, m.stored_id
      from down t
      cross join lateral (
        select x.on_id from link x where x.job_id = t.id and x.child and x.outcome = 'dead' offset 0
      ) l
      cross join _dead_member(l.on_id) m
    )
    select d.stored_id from down d union select unnest(letters) order by 1);
  return case when orphans then ids || array(select unnest(members) except select unnest(ids))
    else members end;
end
$$;
