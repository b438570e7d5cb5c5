begin
  return (
    select bool_or(r.value) from unnest(_schedule_shards($1)) h, _on_{name}(h, false, $1) r);
end
