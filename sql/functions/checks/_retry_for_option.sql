-- _retry_for_option: returns the option retry_for, or null if there is none.
--
-- Raises: 22023.
create or replace function _retry_for_option(options jsonb)
returns interval
language plpgsql
stable
set search_path from current
as $$
declare
  retry_for constant interval := _duration_option(options, 'retry_for');
begin
  if not _is_valid_retry_for(retry_for) then
    raise exception 'retry_for is out of range'
      using errcode = '22023',
        detail = format('retry_for = %s', retry_for),
        hint = 'The range is 1 second to 10 years. To disable retries, set max_attempts to 1.';
  end if;
  return retry_for;
end
$$;
