-- _capabilities: returns the functions and views that each capability may use.
--
-- Notes:  The router's installer calls this function on each shard.
create or replace function _capabilities()
returns table (name text, kind text, capability text)
language sql
immutable
set search_path from current
as $$
  select i.name, i.kind, c.capability
  from _interface() i
  cross join lateral unnest(i.capabilities) c (capability)
$$;
