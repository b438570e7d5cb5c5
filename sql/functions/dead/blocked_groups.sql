-- blocked_groups: returns the dead jobs that block their group.
create or replace function blocked_groups()
returns table (queue text, group_key text, job_id bigint, error text, dead_at timestamptz)
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
begin
  return query
  select q.name, d.group_key, d.id, d.error, d.dead_at
  from queue q
  cross join lateral (select * from dead_job x where x.queue_id = q.id and x.blocks offset 0) d
  where q.current
  order by q.name, d.group_key, d.id;
end
$$;

comment on function blocked_groups is $comment$
Returns the dead jobs that block their group, sorted by queue and group.

A dead job blocks its group if the queue's `dead_group` is `block`. Use `unblock_group`, `redrive`
or `discard_dead` to unblock the group.

Example:
  select pgq_sql.create_queue('orders', dead_group => 'block');
  select pgq_sql.enqueue('orders', group_key => 'customer-7');
  select pgq_sql.dead_letter(job_id, token, 'no stock') from pgq_sql.claim('orders', 'worker-1');
  select queue, group_key, error from pgq_sql.blocked_groups();
  -- orders | customer-7 | no stock
$comment$;
