-- _record_sweep: records that a sweep starts now, or that a sweep has left work undone.
create or replace function _record_sweep(unfinished boolean default false)
returns bigint
language sql
volatile
set search_path from current
as $$
  select setval('last_sweep',
    floor(date_part('epoch', _now()) * 1000)::bigint * case when unfinished then -1 else 1 end)
$$;
