-- _check_queue_options: validates `options` of create_queue and alter_queue.
--
-- Raises: as _check_options; 22023 for an invalid value.
create or replace function _check_queue_options(options jsonb)
returns void
language plpgsql
stable
set search_path from current
as $$
begin
  perform _check_options(
    case jsonb_typeof(options) when 'object' then options - _queue_option_names() else options end);
  if options ? 'max_run_time' then
    perform _check_lease('max_run_time', _duration_option(options, 'max_run_time'));
  end if;
  if options['group_order'] not in ('null', '"fifo"', '"round_robin"') then
    raise exception 'group_order is % but must be "fifo" or "round_robin"',
      left(options['group_order']::text, 50) using errcode = '22023';
  end if;
  if options ? 'group_rate_interval' then
    perform _check_lease('group_rate_interval', _duration_option(options, 'group_rate_interval'));
  end if;
  if options['group_rate_limit'] not in ('null', to_jsonb(unlimited()))
    and not _is_number_between(options['group_rate_limit'], 1, 1e6, whole => true)
  then
    raise exception
      'group_rate_limit is % but must be an integer from 1 to 1000000, or unlimited()',
      left(options['group_rate_limit']::text, 50) using errcode = '22023';
  end if;
  if options['limits'] <> 'null' and options['limits'] @? 'strict $ ? (@.type() != "array"
    || @.size() > 8 || exists (@[*] ? (@.type() != "string")))'
  then
    raise exception 'limits is % but must be an array of up to 8 names',
      left(options['limits']::text, 50) using errcode = '22023';
  end if;
  if options['max_backlog'] <> 'null'
    and not _is_number_between(options['max_backlog'], 0, 1e9, whole => true)
  then
    raise exception 'max_backlog is % but must be an integer from 0 to 1000000000',
      left(options['max_backlog']::text, 50) using errcode = '22023';
  end if;
  if options['max_crashes'] not in ('null', to_jsonb(unlimited())) and not _is_number_between(
    options['max_crashes'], _crashes_until_isolated() + 1, 1e6, whole => true)
  then
    raise exception 'max_crashes is % but must be an integer from % to 1000000, or unlimited()',
      left(options['max_crashes']::text, 50), _crashes_until_isolated() + 1
      using errcode = '22023', hint = format(
        'A healthy job can share %s crashes with the job that causes them.',
        _crashes_until_isolated());
  end if;
end
$$;
