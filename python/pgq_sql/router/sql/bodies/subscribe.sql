-- Every shard must learn of a new pattern. A call that adds none also works while a shard is down.
declare
  target integer;
  known boolean;
  changed boolean;
begin
  perform pg_advisory_xact_lock_shared(_move_lock_key());
  target := _route_queue(queue);
  known := coalesce(pattern = any (_patterns_on(target)), true);
  if not known then
    perform _require_all_shards();
  end if;
  changed := (select r.value from _on_subscribe(target, false{arguments}) r);
  perform _share_patterns(target, optional => known);
  return changed;
end
