-- _check_schedule: validates the name and the misfire and overlap options of a schedule.
--
-- Raises: 22023.
create or replace function _check_schedule(
  name text,
  misfire text,
  misfire_window interval,
  overlap text
)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if not coalesce(octet_length(name) between 1 and 200, false) then
    raise exception 'name must have 1 to 200 bytes'
      using errcode = '22023', detail = format('%s bytes', coalesce(octet_length(name), 0));
  end if;
  perform _check_choice('misfire', misfire, '{skip,one,all}');
  perform _check_duration('misfire_window', misfire_window);
  if misfire_window < interval '1 second' then
    raise exception 'misfire_window must be at least one second'
      using errcode = '22023', detail = format('misfire_window = %s', misfire_window);
  end if;
  perform _check_choice('overlap', overlap, '{allow,skip}');
end
$$;
