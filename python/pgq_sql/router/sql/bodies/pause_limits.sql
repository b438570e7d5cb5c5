-- Each shard receives its own names. Without a name, shard 0 answers or raises the usual error.
declare
  part record;
  changed boolean := false;
begin
  if coalesce(cardinality(names), 0) = 0 then
    return (select r.value from _on_pause_limits(0, false, names, duration) r);
  end if;
  for part in
    select _route_limit(n.name) as shard, array_agg(n.name) as names
    from (select u.name from unnest(names) u (name) order by u.name collate "C") n
    group by 1
    order by 1
  loop
    if (select r.value from _on_pause_limits(part.shard, false, part.names, duration) r) then
      changed := true;
    end if;
  end loop;
  return changed;
end
