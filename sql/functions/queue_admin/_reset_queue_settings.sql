-- _reset_queue_settings: restores the named settings to their defaults. Null settings stand for a
-- new queue, which gets all defaults.
--
-- Raises: 22023 for an unknown name.
create or replace function _reset_queue_settings(settings queue, reset text[])
returns queue
language plpgsql
stable
set search_path from current
as $$
declare
  defaults constant jsonb := '{
    "max_attempts": 25,
    "visibility_timeout": "30 s",
    "retry_backoff": "exponential",
    "retry_factor": 2,
    "retry_delay": "500 ms",
    "retry_max_delay": "3 hours",
    "retry_jitter": "[0.8,1.2]",
    "expires_in": null,
    "keep_done": "48 hours",
    "keep_dead": "9007199254740 ms",
    "dead_letter_queue": null,
    "policy": "standard",
    "max_running": null,
    "rate_limit": null,
    "rate_interval": "1 s",
    "group_limit": 1,
    "dead_group": "skip",
    "notify": true,
    "max_payload": 1048576
  }'::jsonb;
  unknown text collate "default";
begin
  select r into unknown
  from unnest(reset) r
  where r is null or not (defaults ? r or r = 'retry_for' or r = any (_queue_option_names()))
  limit 1;
  if found then
    raise exception 'no such setting'
      using errcode = '22023',
        detail = format('reset names "%s"', left(unknown, 200)),
        hint = concat_ws(' ', _setting_hint(unknown), 'Use the names of alter_queue''s arguments.');
  end if;
  if 'dead_letter_queue' = any (reset) then
    settings := jsonb_populate_record(settings, '{"dead_letter_queue_id": null}');
  end if;
  return jsonb_populate_record(settings, (
    select jsonb_object_agg(d.key, d.value)
    from jsonb_each(defaults) d
    where settings.id is null or d.key = any (reset)));
end
$$;
