-- _reject_remote_topic: rejects a topic with subscribers on other shards, unless a router calls.
--
-- Raises: JQ004.
-- Notes:  A router publishes on every shard. It is recognized by its application_name. This
--         prevents a mistake, and is not an access check.
create or replace function _reject_remote_topic(topic text)
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  example record;
begin
  if current_setting('application_name') = 'pgq-router' then
    return;
  end if;
  select r.shard, r.pattern into example
  from _subscribers(topic) r
  where r.shard is not null
  order by 1, 2;
  if found then
    raise exception 'the topic has subscribers on another shard'
      using errcode = 'JQ004',
        detail = format(
          'topic "%s" matches "%s" on shard %s', topic, example.pattern, example.shard),
        hint = 'Publish through the router. In a transaction, enqueue a job whose handler does so.';
  end if;
end
$$;
