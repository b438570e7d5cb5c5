-- Ids ascend with the shard number, so a page reads the shards in order until it is full.
declare
  target record;
  fetched bigint;
  descending constant boolean := {descending};
begin
  for target in
    select * from _targets({queue}) t
    -- The last shard in this order is never excluded, so that one shard always validates the arguments.
    where not t.optional
      or case when descending then after = 0 or t.number <= greatest(after >> 46, 0)
        else t.number >= least(after >> 46, (select max(s.number) from shard s)) end
      or after is null
    order by case when descending then -t.number else t.number end
  loop
    return query select * from _on_{name}(target.number, target.optional{arguments});
    get diagnostics fetched = row_count;
    n := n - fetched;
    exit when n = 0;
  end loop;
end
