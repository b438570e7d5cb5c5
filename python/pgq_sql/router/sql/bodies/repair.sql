-- Repairs every shard, and then the copies of the subscriptions that the shards keep.
begin
  perform _require_owner();
  perform from shard s, _on_repair(s.number, false) r;
  perform _share_all_patterns();
end
