-- _cancelled_dependents: returns up to n jobs that on_dead has cancelled while they waited for the
-- given ones, directly or through each other. The nearest come first.
create or replace function _cancelled_dependents(ids bigint[], n integer default null)
returns bigint[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
begin
  return array(
    with recursive down (id, is_dependent) as (
      select unnest(ids), false
      union
      select d.id, true
      from down p
      cross join lateral (
        select x.job_id from link x
        where x.on_id = p.id and x.on_id > 0 and not _is_predecessor_link(x.child, x.result)
        offset 0
      ) l
      cross join lateral (
        select x.id from done_job x
        where x.id = l.job_id and x.keep_until > clock and x.restore_data ? 'cause'
        offset 0
      ) d
    )
    select w.id from down w where w.is_dependent limit n);
end
$$;
