-- _tree_nodes: returns the nodes of a JSON job tree, parents first. place is the node's path for
-- error messages.
--
-- Raises: 22023 if the tree has more than max_jobs nodes.
-- Notes:  Descends one level past max_depth, so that _check_node can reject that level.
create or replace function _tree_nodes(tree jsonb, max_jobs integer, max_depth integer)
returns table (depth integer, place text, node jsonb)
language plpgsql
stable
set search_path from current
as $$
#variable_conflict use_column
declare
  size bigint;
begin
  return query
  with recursive nodes (path, place, node) as (
    select array[]::integer[], 'tree', tree
    union all
    select n.path || c.place::integer, format('%s.children[%s]', n.place, c.place), c.node
    from nodes n
    cross join lateral jsonb_array_elements(
      case jsonb_typeof(n.node -> 'children') when 'array' then n.node -> 'children' else '[]' end
    ) with ordinality c (node, place)
    where cardinality(n.path) <= max_depth
  )
  select cardinality(n.path), n.place, n.node from nodes n order by n.path
  limit max_jobs::bigint + 1;
  get diagnostics size = row_count;
  if size > max_jobs then
    raise exception 'the tree has too many jobs'
      using errcode = '22023',
        detail = format('max_jobs = %s', max_jobs),
        hint = 'Raise max_jobs, or add further children with enqueue_many and parent_id.';
  end if;
end
$$;
