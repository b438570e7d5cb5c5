-- _sweep_group_limits: deletes up to n outdated rows each of group_throttle, postponed_job and
-- group_setting, and returns whether more may be due.
--
-- Locks:  those rows (SKIP LOCKED).
create or replace function _sweep_group_limits(n integer)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  until constant timestamptz := clock - interval '1 minute';
  setting constant text := _setting_name('group_limits_swept');
  stored constant timestamptz := to_timestamp(nullif(current_setting(setting, true), '')::bigint);
  -- A session continues where its last call ended, so that it does not pass the deleted rows that a
  -- held snapshot can see. It starts again in each hour, which finds the rows that were locked or
  -- committed late.
  since constant timestamptz := case
    when stored between date_trunc('hour', until, 'UTC') and until then stored
    else '-infinity' end;
  throttles bigint;
  postponed bigint;
  settings bigint;
begin
  delete from group_throttle d where d.ctid = any (array(
    select x.ctid from group_throttle x
    where x.counted_until between since and until and isfinite(x.counted_until)
    order by x.counted_until
    limit n for update skip locked));
  get diagnostics throttles = row_count;
  delete from postponed_job d where d.ctid = any (array(
    select x.ctid from postponed_job x
    where x.run_at between since and until and isfinite(x.run_at)
    order by x.run_at
    limit n for update skip locked));
  get diagnostics postponed = row_count;
  delete from group_setting d where d.ctid = any (array(
    select x.ctid from group_setting x
    where x.group_limit is null and x.rate_limit is null and x.rate_interval is null
      and x.paused_until < clock - interval '1 hour'
    limit n for update skip locked));
  get diagnostics settings = row_count;
  if greatest(throttles, postponed, settings) = n then
    return true;
  end if;
  perform set_config(setting, floor(date_part('epoch', until))::bigint::text, false);
  return false;
end
$$;
