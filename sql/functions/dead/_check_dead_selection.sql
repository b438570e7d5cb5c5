-- _check_dead_selection: checks the arguments with which redrive and discard_dead select jobs.
--
-- Raises: 22023 unless exactly one of dead_ids and queue is given, for nulls in dead_ids, for n < 0
--         and for n without a queue.
create or replace function _check_dead_selection(dead_ids bigint[], queue text, n integer)
returns void
language plpgsql
immutable
set search_path from current
as $$
begin
  if num_nonnulls(dead_ids, queue) <> 1 then
    raise exception 'exactly one of dead_ids and queue is required' using errcode = '22023';
  end if;
  if exists (select from unnest(dead_ids) u (id) where u.id is null) then
    raise exception 'dead_ids must not contain nulls' using errcode = '22023';
  end if;
  if n < 0 then
    raise exception 'n must not be negative'
      using errcode = '22023', detail = format('n = %s', n);
  end if;
  if n is not null and queue is null then
    raise exception 'n is not allowed with dead_ids' using errcode = '22023';
  end if;
end
$$;
