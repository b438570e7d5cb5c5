-- _check_alignment: rejects the options dedup_aligned and dedup_offset where they cannot apply.
--
-- Raises: 22023.
create or replace function _check_alignment(options jsonb, dedup_mode text, dedup_for interval)
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  shift constant interval := _duration_option(options, 'dedup_offset');
begin
  if options -> 'dedup_aligned' = 'true' then
    if dedup_mode = 'debounce' or (_fixed_interval(dedup_for) > coalesce(shift, '0')) is not true
    then
      raise exception 'dedup_aligned requires a dedup window that is longer than dedup_offset'
        using errcode = '22023', hint = 'Set dedup_for, with dedup_mode "ignore" or "replace".';
    end if;
    perform _check_period('dedup_for', dedup_for);
  elsif shift is not null then
    raise exception 'dedup_offset requires dedup_aligned' using errcode = '22023';
  end if;
end
$$;
