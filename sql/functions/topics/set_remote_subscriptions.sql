-- set_remote_subscriptions: replaces the stored patterns of another shard.
--
-- Locks:  that shard's rows of remote_subscription.
-- Raises: 22023 for nulls, an invalid pattern, or a shard number that is out of range.
-- Notes:  Does not call _lock_queue_table, because a move holds that lock while the router calls
--         this function. The router serializes its own calls.
create or replace function set_remote_subscriptions(shard integer, patterns text[])
returns void
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  perform _check_caller('set_remote_subscriptions');
  if shard is null or patterns is null then
    raise exception 'shard and patterns must not be null' using errcode = '22023';
  elsif shard not between 0 and 127 then
    raise exception 'shard must be between 0 and 127'
      using errcode = '22023', detail = format('shard = %s', shard);
  end if;
  perform _check_pattern(p) from unnest(patterns) p;
  delete from remote_subscription r
  where r.shard = set_remote_subscriptions.shard and r.pattern <> all (patterns);
  insert into remote_subscription (shard, pattern)
  select set_remote_subscriptions.shard, p from unnest(patterns) p order by p
  on conflict do nothing;
end
$$;

comment on function set_remote_subscriptions is $comment$
Replaces the list of patterns to which the queues of another shard subscribe.

A router calls this function. Afterwards, `publish` raises JQ004 for a topic that matches one of the
patterns, unless a router forwards the call.

Arguments:
  shard: The number of the other shard, from 0 to 127.
  patterns: All patterns of that shard, in the syntax of `subscribe`. An empty array removes them.

Errors: 22023.

Example:
  select pgq_sql.set_remote_subscriptions(shard => 1, patterns => array['orders.#']);
  select shard, pattern from pgq_sql.remote_subscriptions;
  -- 1 | orders.#
$comment$;
