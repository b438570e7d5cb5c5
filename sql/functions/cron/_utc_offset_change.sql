-- _utc_offset_change: returns the time at which a time zone changes its UTC offset. There must be a
-- change in (since, until].
create or replace function _utc_offset_change(timezone text, since timestamptz, until timestamptz)
returns timestamptz
language plpgsql
stable
set search_path from current
as $$
declare
  before constant interval := since at time zone timezone - since at time zone 'UTC';
  middle timestamptz;
begin
  while until - since > interval '1 second' loop
    middle := since + date_trunc('second', (until - since) / 2);
    if middle at time zone timezone - middle at time zone 'UTC' = before then
      since := middle;
    else
      until := middle;
    end if;
  end loop;
  return until;
end
$$;
