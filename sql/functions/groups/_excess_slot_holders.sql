-- _excess_slot_holders: returns the slot holders beyond a group's limit that can be parked.
--
-- Notes:  A holder that precedes a running job is excluded. The running job could be retried or
--         released and would then overtake it.
create or replace function _excess_slot_holders(holders bigint[], slots integer)
returns bigint[]
language plpgsql
stable
set search_path from current
set enable_seqscan = off
as $$
begin
  return array(
    select x.id
    from (
      select j.id,
        row_number() over (order by _group_position(j), j.id) as idx,
        count(j.lease_until)
          over (order by _group_position(j) desc, j.id desc) as running_from_here
      from job j
      where j.id = any (holders)
    ) x
    where x.idx > slots and x.running_from_here = 0
    order by x.idx
  );
end
$$;
