-- _last_sweep_at: returns when the last sweep was started or reserved, or null if none was.
create or replace function _last_sweep_at()
returns timestamptz
language sql
volatile
set search_path from current
as $$
  select to_timestamp(nullif(abs(s.last_value), 0) / 1000) from last_sweep s
$$;
