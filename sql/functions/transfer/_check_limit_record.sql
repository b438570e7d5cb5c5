-- _check_limit_record: validates the pause and the starts of a named_limit record.
--
-- Raises: 22023, or the error of a failed conversion.
-- Notes:  create_limit checks the ranges of the other fields; see _import_limits.
create or replace function _check_limit_record(fields jsonb)
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  -- Claims add their costs to the sum, which must remain a bigint.
  max_sum constant bigint := 1000 * _max_cost();
  given constant limit_usage := jsonb_populate_record(null::limit_usage, fields);
begin
  perform jsonb_populate_record(null::named_limit, fields),
    _checked_pause_end((fields ->> 'paused_until')::timestamptz, null, _now());
  if given.costs <> '{}' and (array_ndims(given.costs) = 1 and 0 <= all (given.costs)
    and (select sum(n) from unnest(given.costs) n) <= max_sum) is not true
  then
    raise exception 'field "costs" must be a list of integers that are not negative'
      using errcode = '22023', detail = format('Their sum can be at most %s.', max_sum);
  elsif cardinality(given.started_at) is distinct from cardinality(given.costs)
    or given.started_at <> array(
      select u.at from unnest(given.started_at) u (at) where isfinite(u.at) order by u.at)
  then
    raise exception 'field "started_at" must have one ascending time for each of "costs"'
      using errcode = '22023';
  end if;
end
$$;
