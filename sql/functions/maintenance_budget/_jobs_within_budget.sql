-- _jobs_within_budget: returns the jobs that a task may dead-letter in this call, in the given
-- order, and charges them to its budget.
create or replace function _jobs_within_budget(task text, ids bigint[])
returns bigint[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
set enable_hashjoin = off
set enable_mergejoin = off
as $$
declare
  budget constant jsonb := _budget();
  allowed constant record := _budget_left(task);
  -- Only the budget of a claim has `statement`.
  is_claim constant boolean := budget ? 'statement';
  -- A claim ends a small backlog whole, which a consumer that soon stops would otherwise leave. A
  -- large one takes many claims in any case, so each ends fewer jobs to stay short.
  cost constant integer :=
    case when is_claim and cardinality(ids) >= allowed.n then _cost_of_ending() else 1 end;
  taken bigint[];
  spent_rows bigint := 0::bigint;
  spent_bytes bigint := 0::bigint;
  skips_trees boolean := false;
  root bigint;
  member bigint;
  descendants bigint[];
  tree_bytes bigint;
begin
  foreach root in array coalesce(ids, '{}') loop
    -- The job that exceeds the budget is included, so that every call makes progress.
    exit when spent_rows >= allowed.n or spent_bytes >= allowed.bytes;
    tree_bytes := 0::bigint;
    descendants := '{}';
    -- A job's descendants die with it and are charged too.
    if exists (select from job j where j.id = root and j.linked) then
      continue when skips_trees;
      descendants := array(
        with recursive tree (id) as (
          select root
          union all
          select l.on_id
          from tree t
          cross join lateral (
            select x.on_id from link x
            where x.job_id = t.id and x.child and x.outcome is null
            offset 0
          ) l
        )
        select t.id from tree t offset 1 limit budget['rows']::bigint + 1);
      foreach member in array descendants loop
        tree_bytes := tree_bytes + _job_bytes(member);
        exit when tree_bytes > budget['bytes']::bigint;
      end loop;
      -- A claim leaves a tree with more jobs or bytes than its whole budget to sweep, and then
      -- measures no further tree.
      skips_trees := is_claim and (
        cardinality(descendants) > budget['rows']::bigint or tree_bytes > budget['bytes']::bigint);
      continue when skips_trees;
    end if;
    taken := taken || root;
    spent_rows := spent_rows + cost * (1 + cardinality(descendants));
    spent_bytes := spent_bytes + _job_bytes(root) + tree_bytes;
  end loop;
  perform _spend_budget(task, spent_rows, spent_bytes);
  return taken;
end
$$;
