-- _check_dedup: rejects invalid or conflicting dedup options.
--
-- Raises: 22023.
-- Notes:  timed is true if the job has a delay or run_at. item is its index in a batch.
create or replace function _check_dedup(
  dedup_key text,
  dedup_mode text,
  dedup_for interval,
  dedup_max_wait interval,
  timed boolean,
  item bigint default null
)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if not _is_valid_key(dedup_key) then
    raise exception 'dedup_key must have 1 to 1000 bytes'
      using errcode = '22023', datatype = coalesce(item::text, ''),
        detail = concat_ws(
          ': ', 'item ' || item, format('%s bytes', octet_length(dedup_key))),
        hint = case dedup_key when '' then 'For no key, pass null.' else 'Hash longer keys.' end;
  end if;
  if num_nonnulls(dedup_mode, dedup_for, dedup_max_wait) = 0 then
    return;
  end if;
  perform _check_choice('dedup_mode', dedup_mode, '{ignore,replace,debounce}');
  if dedup_key is null then
    raise exception 'dedup_mode, dedup_for and dedup_max_wait require a dedup_key'
      using errcode = '22023';
  end if;
  if num_nonnulls(dedup_for, dedup_max_wait) > 0 then
    perform _check_duration('dedup_for', dedup_for),
      _check_duration('dedup_max_wait', dedup_max_wait);
  end if;
  if dedup_mode = 'debounce' and dedup_for is null then
    raise exception 'dedup_mode "debounce" requires dedup_for'
      using errcode = '22023', hint = 'Set it to the quiet period before the job runs.';
  end if;
  if dedup_mode = 'debounce' and timed then
    raise exception 'delay and run_at are not allowed with dedup_mode "debounce"'
      using errcode = '22023', datatype = coalesce(item::text, ''),
        detail = coalesce('item ' || item || ': ', '') || 'delay or run_at is given',
        hint = 'dedup_for and dedup_max_wait determine the run time.';
  end if;
  if dedup_max_wait is not null and dedup_mode is distinct from 'debounce' then
    raise exception 'dedup_max_wait requires dedup_mode "debounce"' using errcode = '22023';
  end if;
end
$$;
