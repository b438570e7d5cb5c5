-- _check_other_job_options: rejects unknown job options, and validates those that
-- _apply_job_options does not check itself.
--
-- Raises: as _check_options, _duration_option, _check_lease and _check_job_option.
create or replace function _check_other_job_options(options jsonb)
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  unknown constant jsonb := _without_keys(options, _job_option_names());
begin
  if unknown <> '{}' then
    perform _check_options(unknown);
  end if;
  if options ? 'keep_dead' then
    perform _duration_option(options, 'keep_dead', forever => true);
  end if;
  if options ? 'max_run_time' then
    perform _check_lease('max_run_time', _duration_option(options, 'max_run_time'));
  end if;
  perform _check_job_option(o.key, o.value) from jsonb_each(options) o where o.value <> 'null';
end
$$;
