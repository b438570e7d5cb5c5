-- _schedule_from_json: calls schedule with the arguments in a JSON object.
--
-- Locks:  as schedule.
-- Raises: as schedule; JQ005 for a key that is not an argument.
create or replace function _schedule_from_json(definition jsonb)
returns boolean
language plpgsql
volatile
set search_path from current
as $$
declare
  given record;
  unknown text;
begin
  select * into given
  from jsonb_to_record(definition) r (
    name text, queue text, cron text, every interval, payload jsonb, timezone text, misfire text,
    misfire_window interval, overlap text, priority integer, max_attempts integer,
    visibility_timeout interval, expires_in interval, retry_backoff text,
    retry_factor double precision, retry_delay interval, retry_max_delay interval,
    retry_jitter numrange, group_key text, dedup_key text, headers jsonb, options jsonb);
  select min(k) into unknown from jsonb_object_keys(definition) k where not to_jsonb(given) ? k;
  if unknown is not null then
    raise exception 'unknown argument of a schedule'
      using errcode = 'JQ005',
        detail = format('key "%s"', left(unknown, 200)),
        hint = concat_ws(' ', _setting_hint(unknown), 'Use the arguments of schedule.');
  end if;
  return schedule(
    given.name, given.queue, given.cron, given.every, coalesce(definition -> 'payload', '{}'),
    given.timezone, given.misfire, given.misfire_window, given.overlap, given.priority,
    given.max_attempts, given.visibility_timeout, given.expires_in, given.retry_backoff,
    given.retry_factor, given.retry_delay, given.retry_max_delay, given.retry_jitter,
    given.group_key, given.dedup_key, given.headers, coalesce(given.options, '{}'));
end
$$;
