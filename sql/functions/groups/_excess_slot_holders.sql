-- _excess_slot_holders: those of a group's jobs with a place that are more than the group may have, and that
-- come after all that run. Others must not wait: who runs behind them may be given back.
--
-- Locks:  none.
-- Raises: nothing.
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
        row_number() over (order by coalesce(j.resume_at, j.run_at), j.id) as idx,
        count(j.lease_until)
          over (order by coalesce(j.resume_at, j.run_at) desc, j.id desc) as running_from_here
      from job j
      where j.id = any (holders)
    ) x
    where x.idx > slots and x.running_from_here = 0
    order by x.idx
  );
end
$$;

comment on function _excess_slot_holders is 'Jobs that have a place too many in their group. Private.';
