-- enqueue_tree: adds a tree of jobs atomically. Each job waits for its children.
--
-- Locks:  as enqueue, for each job.
-- Raises: as enqueue and _use_existing_child; 22023 for a value of the wrong type. DETAIL names the
--         node, as in 'tree.children[2]'.
create or replace function enqueue_tree(
  tree jsonb,
  max_jobs integer default 10000,
  max_depth integer default 50
)
returns table (ordinal bigint, job_id bigint, parent_id bigint, outcome text)
language plpgsql
volatile
security definer
set search_path from current
as $$
#variable_conflict use_column
declare
  item record;
  request job_request;
  target queue;
  result record;
  lineage bigint[];
  new_root_id bigint;
  queues text[];
  parents bigint[] := array[]::bigint[];
  detail text;
  hint text;
begin
  if _is_open_to_public() then
    perform _check_caller('enqueue_tree');
  end if;
  if least(max_jobs, max_depth) < 0 or num_nulls(max_jobs, max_depth) > 0 then
    raise exception 'max_jobs and max_depth must not be null or negative'
      using errcode = '22023',
        detail = format('max_jobs = %s, max_depth = %s', max_jobs, max_depth);
  end if;
  ordinal := 0;
  for item in
    select n.depth, n.place, n.node from _tree_nodes(tree, max_jobs, max_depth) n
  loop
    continue when item.depth > 0 and lineage[item.depth] is null;
    -- This block must not write, or each node would use a transaction id.
    begin
      perform _check_node(item.node, item.depth, max_depth);
      request := jsonb_populate_record(null::job_request, item.node);
      request.payload := coalesce(item.node -> 'payload', '{}');
      request.parent_id := coalesce(lineage[item.depth], request.parent_id);
      queues[item.depth + 1] := coalesce(item.node ->> 'queue', queues[item.depth]);
      target := _find_queue(queues[item.depth + 1]);
      if request.options <> '{}' then
        target := _apply_job_options(target, request.options);
      end if;
      request := _complete_request(target, request);
      if request.headers ? 'cost' then
        perform _check_costs(target.id, array[request.headers], is_batch => false);
      end if;
    exception when data_exception then
      get stacked diagnostics detail = pg_exception_detail, hint = pg_exception_hint;
      raise exception '%', sqlerrm
        using errcode = '22023', hint = hint,
          detail = concat_ws(': ', item.place, nullif(detail, ''));
    when others then
      get stacked diagnostics detail = pg_exception_detail, hint = pg_exception_hint;
      raise exception '%', sqlerrm
        using errcode = sqlstate, hint = hint,
          detail = concat_ws(': ', item.place, nullif(detail, ''));
    end;
    parent_id := request.parent_id;
    perform _set_tree_node(item.place);
    result := _add_job(target, request);
    lineage[item.depth + 1] := case when result.outcome <> 'existing' then result.job_id end;
    if item.depth > 0 then
      parents := parents || lineage[item.depth];
      -- A replaced job keeps its own parent, so it does not become a child either.
      if result.outcome <> 'inserted' then
        perform _use_existing_child(lineage[item.depth], result.job_id, new_root_id);
      end if;
    elsif result.outcome = 'inserted' then
      new_root_id := result.job_id;
    end if;
    ordinal := ordinal + 1;
    job_id := result.job_id;
    outcome := result.outcome;
    return next;
  end loop;
  perform _set_tree_node(null);
  -- The parents are new, so flagging them before the commit blocks no other transaction.
  perform _flag_linked(array(select distinct p from unnest(parents) p order by p));
end
$$;

comment on function enqueue_tree is $comment$
Adds a tree of jobs atomically.

A parent runs after its children have ended, and reads their outcomes with `child_results`. Returns
one row per job, parents first, with `ordinal` counted from 1 and `outcome` as in `enqueue`. If the
outcome of a node is `existing`, its descendants are skipped.

If a child is a duplicate of a live job, the parent waits for that job as for a dependency, without
its result. It gets the result of a done job. The call fails with JQ004 if the job is dead or
cancelled, or waits for the parent, or if the root joins a tree that is older than the job's.

If a child fails, its parent is cancelled, unless the parent has another `on_dead`.

Arguments:
  tree: A JSON object whose keys are the arguments of `enqueue` and `children`, an array of such
    objects. A child without a `queue` uses its parent's. Only the root may have a `parent_id`.
  max_jobs: A tree with more jobs is rejected. It must not be null or negative.
  max_depth: A tree with more levels below the root is rejected. It must not be null or negative.

Errors: as `enqueue`; DETAIL names the node.

Example:
  select * from pgq_sql.enqueue_tree(tree => '{
    "queue": "emails",
    "payload": {"report": "campaign"},
    "children": [{"payload": {"to": "eve@example.com"}}, {"payload": {"to": "fay@example.com"}}]
  }');
$comment$;
