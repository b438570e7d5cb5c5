-- _parse_cron_field: returns the values of one cron field as a bit mask. Bit n stands for value n.
--
-- Raises: 22023; DETAIL names the field.
-- Notes:  A step may follow a single number: 10/15 means 10-59/15. A step longer than the field is
--         rejected, because */90 would silently mean hourly. Sunday is both 0 and 7, so fri-sun is
--         a valid range. Terms are split with split_part because capture groups are much slower.
--         Days that depend on the month use higher bits. In the day of month, L is bit 32 and LW is
--         bit 33. In the day of week, d#n is bit 7 * n + d, and dL is bit 42 + d.
create or replace function _parse_cron_field(field text, field_number integer)
returns bigint
language plpgsql
immutable
set search_path from current
as $$
declare
  lowest constant integer := (array[0, 0, 1, 1, 0])[field_number];
  highest constant integer := (array[59, 23, 31, 12, 7])[field_number];
  names constant text[] := case field_number
    when 4 then '{-,jan,feb,mar,apr,may,jun,jul,aug,sep,oct,nov,dec}'::text[]
    when 5 then '{sun,mon,tue,wed,thu,fri,sat}' end;
  mask bigint := 0::bigint;
  nth_weekdays bigint := 0::bigint;
  term text;
  span text;
  step integer;
  first integer;
  last integer;
begin
  foreach term in array string_to_array(field, ',') loop
    span := split_part(term, '/', 1);
    step := null;
    first := null;
    if term ~ '^([*]|([0-9]{1,2}|[a-z]{3})(-([0-9]{1,2}|[a-z]{3}))?)(/[0-9]{1,2})?$' then
      step := nullif(split_part(term, '/', 2), '')::integer;
      first := case when span = '*' then lowest
        else _cron_value(split_part(span, '-', 1), names) end;
      last := case
        when span like '%-%' then _cron_value(split_part(span, '-', 2), names)
        when span = '*' or step is not null then highest
        else first
      end;
    elsif field_number = 3 and term in ('l', 'lw') then
      mask := mask | (1::bigint << case term when 'l' then 32 else 33 end);
      continue;
    elsif field_number = 5 and term ~ '^([0-7]|sun|mon|tue|wed|thu|fri|sat)(#[1-5]|l)$' then
      nth_weekdays := nth_weekdays | (1::bigint << (
        7 * replace(right(term, 1), 'l', '6')::integer
        + _cron_value(rtrim(left(term, -1), '#'), names) % 7));
      continue;
    end if;
    if field_number = 5 and last = 0 and first > 0 then
      last := 7;
    end if;
    if not coalesce(
      first >= lowest
      and last between first and highest
      and coalesce(step, 1) between 1 and highest - lowest + 1,
      false)
    then
      raise exception 'cron expression is not valid'
        using errcode = '22023',
          detail = format('%s "%s"',
            (array['minute', 'hour', 'day of month', 'month', 'day of week'])[field_number],
            left(term, 200)),
          hint = format(
            'Use %s to %s%s, * for any, a list (1,3), a range (1-5) or a step (*/2, 1-5/2).%s',
            lowest, highest, ' or a name such as ' || names[2],
            case field_number
              when 3 then ' L is the last day, and LW the last day from Monday to Friday.'
              when 5 then ' fri#2 is the second Friday of the month, and friL the last.'
            end);
    end if;
    if step is null then
      mask := mask | (2::bigint << last) - (1::bigint << first);
    else
      for value in first..last by step loop
        mask := mask | (1::bigint << value);
      end loop;
    end if;
  end loop;
  return case when field_number = 5 then ((mask | (mask >> 7)) & 127) | nth_weekdays
    else mask end;
end
$$;
