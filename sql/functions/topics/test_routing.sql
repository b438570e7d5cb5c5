-- test_routing: returns the subscriptions that match a topic.
--
-- Raises: 22023 for a bad topic.
create or replace function test_routing(topic text)
returns table (queue text, pattern text)
language plpgsql
stable
security definer
set search_path from current
as $$
#variable_conflict use_column
begin
  perform _check_topic(topic);
  return query
  select q.name, r.pattern
  from _subscribers(topic) r
  cross join lateral (select v.name from queue v where v.id = r.queue_id and v.current offset 0) q
  order by q.name, r.pattern;
end
$$;

comment on function test_routing is $comment$
Returns the queue and pattern of each subscription that matches a topic, without publishing.

Arguments:
  topic: A topic, as in `publish`.

Errors: 22023.

Example:
  select pgq_sql.subscribe(pattern => 'orders.*.paid', queue => 'emails');
  select * from pgq_sql.test_routing(topic => 'orders.eu.paid');
  -- emails | orders.*.paid
$comment$;
