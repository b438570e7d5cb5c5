-- The other shards must learn of the patterns that the call adds or removes.
declare
  target integer;
  patterns text[];
  result record;
begin
  perform pg_advisory_xact_lock_shared(_move_lock_key());
  target := _route_queue(queue);
  patterns := _patterns_on(target);
  select r.value into result from _on_{name}(target, false{arguments}) r;
  if patterns <> _patterns_on(target) then
    perform _share_patterns(target);
  end if;
  return result.value;
end
