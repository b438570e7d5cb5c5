-- child_counts: returns the columns of count_children except `cancelled`.
--
-- Raises: as count_children.
create or replace function child_counts(job_ids bigint[])
returns table (job_id bigint, total bigint, unfinished bigint, suspended bigint, dead bigint)
language plpgsql
stable
security definer
set search_path from current
as $$
begin
  return query
  select c.job_id, c.total, c.unfinished, c.suspended, c.dead from count_children(job_ids) c;
end
$$;

comment on function child_counts is $comment$
Counts the children of jobs as `count_children` does, without the column `cancelled`.

Arguments:
  job_ids: The parents.

Errors: 22023.

Example:
  select pgq_sql.enqueue('emails', parent_id => 2);
  select job_id, total, unfinished from pgq_sql.child_counts(array[1, 2]);
  -- 2 | 1 | 1
$comment$;
