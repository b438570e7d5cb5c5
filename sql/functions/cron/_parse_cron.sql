-- _parse_cron: parses a cron expression into five bit masks and two flags.
--
-- Raises: 22023; DETAIL names the field.
-- Notes:  Elements 1 to 5 are the masks of minutes, hours, days, months and weekdays.
--         Element 6 is 1 if either day field may match. As in Vixie cron, that is the case if
--         neither starts with a star: `0 0 13 * 5` is every 13th and every Friday, but `0 0 */2 *
--         5` is every Friday with an odd date.
--         Element 7 is 1 if the expression also runs in the second pass of a repeated hour; see
--         _cron_next_in_zone. The hour mask 16777215 has all 24 bits set.
create or replace function _parse_cron(cron text)
returns bigint[]
language plpgsql
immutable
strict
set search_path from current
as $$
declare
  plain constant text := lower(translate(cron, E'\t\n\r', '   ') collate "C");
  fields text[] := array_remove(string_to_array(
    case btrim(plain)
      when '@yearly' then '0 0 1 1 *'
      when '@annually' then '0 0 1 1 *'
      when '@monthly' then '0 0 1 * *'
      when '@weekly' then '0 0 * * 0'
      when '@daily' then '0 0 * * *'
      when '@midnight' then '0 0 * * *'
      when '@hourly' then '0 * * * *'
      else plain
    end,
    ' '), '');
  masks bigint[];
  has_zone boolean;
begin
  if cardinality(fields) <> 5 then
    -- Other schedulers accept a zone after the fields, or CRON_TZ= or TZ= before them.
    begin
      has_zone := fields[1] ~ '^(cron_)?tz='
        or timestamptz 'epoch' at time zone _named_zone(fields[cardinality(fields)]) is not null;
    exception when invalid_parameter_value then
      has_zone := false;
    end;
    raise exception 'cron expression is not valid'
      using errcode = '22023',
        detail = format('"%s" has %s fields', left(cron, 200), cardinality(fields)),
        hint = case
          when has_zone then
            'Remove the time zone from the expression, and pass it as the argument timezone.'
          else
            'Use five fields (minute, hour, day of month, month, day of week), or @hourly, @daily, '
            '@midnight, @weekly, @monthly, @yearly or @annually. For seconds, use the argument '
            'every.'
        end;
  end if;
  for i in 1..5 loop
    if i in (3, 5) and fields[i] = '?' then
      fields[i] := '*';
    end if;
    masks[i] := _parse_cron_field(fields[i], i);
  end loop;
  return masks
    || (fields[3] not like '*%' and fields[5] not like '*%')::integer::bigint
    || (fields[1] like '*%' or masks[2] = 16777215)::integer::bigint;
end
$$;
