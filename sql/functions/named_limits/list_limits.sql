-- list_limits: returns the named limits, with their use and pause.
create or replace function list_limits()
returns table (
  name text,
  amount bigint,
  per interval,
  used bigint,
  paused boolean,
  paused_until timestamptz,
  queues text[],
  waiting text[]
)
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
declare
  clock constant timestamptz := _now();
  -- One scan of the queues for all limits, since each tenant may have a queue and a limit.
  queues_by_limit constant jsonb := (
    select jsonb_object_agg(x.name, x.queues)
    from (
      select n.name, jsonb_agg(q.name order by q.name) as queues
      from queue q, _queue_limits(q.id) l (names), unnest(l.names) n (name)
      where q.current
      group by n.name
    ) x);
begin
  return query
  select n.name collate "default", l.amount, l.per, l.used, l.paused_until is not null,
    nullif(l.paused_until, 'infinity'),
    array(select jsonb_array_elements_text(queues_by_limit -> n.name)),
    array(
      select (select q.name collate "default" from queue q where q.id = p.queue_id and q.current)
      from unnest(l.line) p
      where _is_valid_place(p, clock)
      order by p.priority desc, p.since, p.queue_id)
  from named_limit n
  cross join lateral _limit_state(n.name, clock) l
  order by n.name;
end
$$;

comment on function list_limits is $comment$
Returns the named limits in order of name, with the columns of the view `named_limits`.

Unlike the view, it is also available to workers, which export these figures as metrics.

Example:
  select pgq_sql.set_limit('llm/tokens', 90000, '1 minute');
  select name, amount, used, paused from pgq_sql.list_limits();
  -- llm/tokens | 90000 | 0 | f
$comment$;
