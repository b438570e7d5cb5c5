-- _parse_cron: reads a cron expression once, so that what follows need not look at text again.
--
-- Locks:  none.
-- Raises: 22023; DETAIL has the field.
-- Notes:  Answers masks, in which bit 5 stands for 5, of minutes, hours, days, months and weekdays,
--         and two truths, 0 or 1. The sixth: for a day one of its two fields is enough. As in
--         Vixie's cron that is so if neither begins with a star: `0 0 13 * 5` is each 13th and each
--         Friday, and `0 0 */2 * 5` each Friday with an odd date. The seventh: it may run more
--         often than hourly (_cron_next_in_zone).
--         A step may follow a single number: 10/15 is 10-59/15. A range of weekdays may end with
--         Sunday, which is 0 and 7: fri-sun. A step longer than the field is refused: */90 would be
--         minute 0 of each hour, which nobody means by it.
--         A test of the whole term and then cuts: to let a regular expression find the parts took
--         70 us a term.
create or replace function _parse_cron(cron text)
returns bigint[]
language plpgsql
immutable
strict
set search_path from current
as $$
declare
  plain constant text := lower(translate(cron, E'\t\n\r', '   ') collate "C");
  fields constant text[] := array_remove(string_to_array(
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
  lowest constant integer[] := array[0, 0, 1, 1, 0];
  highest constant integer[] := array[59, 23, 31, 12, 7];
  names text[];
  masks bigint[] := array[]::bigint[];
  mask bigint;
  term text;
  span text;
  step integer;
  first integer;
  last integer;
begin
  if cardinality(fields) <> 5 then
    raise exception 'cron expression is not valid'
      using errcode = '22023',
        detail = format('"%s" has %s fields', left(cron, 200), cardinality(fields)),
        hint = 'It has five: minute, hour, day of month, month, day of week; or it is @hourly, '
          '@daily, @midnight, @weekly, @monthly, @yearly or @annually. For seconds use every.';
  end if;
  for place in 1..5 loop
    mask := 0;
    names := case place
      when 4 then '{-,jan,feb,mar,apr,may,jun,jul,aug,sep,oct,nov,dec}'::text[]
      when 5 then '{sun,mon,tue,wed,thu,fri,sat}' end;
    foreach term in array string_to_array(fields[place], ',') loop
      span := split_part(term, '/', 1);
      step := null;
      first := null;
      if term ~ '^([*]|([0-9]{1,2}|[a-z]{3})(-([0-9]{1,2}|[a-z]{3}))?)(/[0-9]{1,2})?$' then
        step := nullif(split_part(term, '/', 2), '')::integer;
        first := case when span = '*' then lowest[place]
          else _cron_value(split_part(span, '-', 1), names) end;
        last := case
          when span like '%-%' then _cron_value(split_part(span, '-', 2), names)
          when span = '*' or step is not null then highest[place]
          else first
        end;
      end if;
      if place = 5 and last = 0 and first > 0 then
        last := 7;
      end if;
      if not coalesce(
        first >= lowest[place]
        and last between first and highest[place]
        and coalesce(step, 1) between 1 and highest[place] - lowest[place] + 1,
        false)
      then
        raise exception 'cron expression is not valid'
          using errcode = '22023',
            detail = format('%s "%s"',
              (array['minute', 'hour', 'day of month', 'month', 'day of week'])[place],
              left(term, 200)),
            hint = format(
              'It is %s to %s%s, * for any, a list (1,3), a range (1-5) or a step (*/2, 1-5/2); '
                'L, W, # and ? are not known.',
              lowest[place], highest[place], ' or a name such as ' || names[2]);
      end if;
      if step is null then
        mask := mask | (2::bigint << last) - (1::bigint << first);
      else
        for value in first..last by step loop
          mask := mask | (1::bigint << value);
        end loop;
      end if;
    end loop;
    masks := masks || case when place = 5 then (mask | (mask >> 7)) & 127 else mask end;
  end loop;
  return masks
    || (fields[3] not like '*%' and fields[5] not like '*%')::integer::bigint
    || (fields[1] like '*%' or masks[2] = 16777215)::integer::bigint;
end
$$;

comment on function _parse_cron is
  'Reads a cron expression: masks of minutes, hours, days, months, weekdays; whether one of the '
  'two day fields is enough; whether it may run more often than hourly. 22023 if it is none. '
  'Private.';
