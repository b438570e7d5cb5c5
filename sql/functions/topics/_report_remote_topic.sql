-- _report_remote_topic: warns of a topic with subscribers on other shards, unless a router calls.
--
-- Locks:  none.
-- Raises: JQ004 instead of the warning if `reject` is true.
-- Notes:  A router publishes on every shard. It is recognized by its application_name, which the
--         routers of every release set. This reveals a mistake, and is not an access check.
--         An application may also publish on every shard itself, so the default is a warning.
create or replace function _report_remote_topic(topic text, reject boolean)
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  problem constant text := 'the topic has subscribers on another shard';
  remedy constant text :=
    'Publish through the router. In a transaction, enqueue a job whose handler does so.';
  example text;
begin
  if current_setting('application_name') = 'pgq-router' then
    return;
  end if;
  select format('topic "%s" matches "%s" on shard %s', topic, r.pattern, r.shard) into example
  from _subscribers(topic) r
  where r.shard is not null
  order by r.shard, r.pattern;
  if found and reject then
    raise exception '%', problem using errcode = 'JQ004', detail = example, hint = remedy;
  elsif found then
    raise warning '%', problem using errcode = 'JQ004', detail = example, hint = remedy;
  end if;
end
$$;
