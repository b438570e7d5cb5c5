-- _attach_children: makes newly inserted jobs the children of a live job.
--
-- Locks:  the parent's row FOR KEY SHARE, which blocks its ack but not its heartbeats.
-- Raises: JQ003 if the parent is not a live job.
-- Notes:  The parent is flagged at commit, or at once if this transaction already wrote its row.
--         enqueue_tree flags its own parents, after their last child.
create or replace function _attach_children(ids bigint[], parent_id bigint)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  -- The path of a tree's root is 'tree'. Every other node has a parent from the same call.
  in_new_tree constant boolean := coalesce(_tree_node() <> 'tree', false);
  parent record;
begin
  loop
    select j.id, j.lane_id, coalesce(j.tree_id, j.id) as tree_id,
      _written_by_this_xact(j.xmin) as own_row,
      j.turn is not null and _needs_evaluation(j.linked, j.children) as flagged
    into parent
    from job j where j.id = _attach_children.parent_id and j.id <> all (ids)
    for key share;
    exit when found;
    -- An id that named no job may just have been given to a child, which would wait for itself.
    if _attach_children.parent_id = any (ids) or _lost_or_gone(_attach_children.parent_id) = 'gone'
    then
      raise exception 'parent_id is not a live job'
        using errcode = 'JQ003',
          detail = concat_ws(': ', _tree_node(), format('job %s', _attach_children.parent_id)),
          hint = 'The job has ended or never existed. Add children before the parent ends.';
    end if;
  end loop;
  perform _add_lane(parent.lane_id, linked => true);
  update job j
  set parent_id = parent.id, tree_id = parent.tree_id
  where j.id = any (ids);
  insert into link (job_id, on_id, child, at_commit)
  select parent.id, u.id, true,
    case when u.id = ids[1] and not (parent.own_row or in_new_tree) and _defer_link_flag(parent.id)
      then true end
  from unnest(ids) u (id);
  perform _flag_links_on_replica();
  if parent.own_row and parent.flagged is not true and not in_new_tree then
    perform _flag_linked(array[parent.id]);
  end if;
end
$$;
