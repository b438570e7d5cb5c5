-- Like clock.sql, but time passes only when the test sets test.ahead or calls pg_temp.at(). Use it
-- for assertions that are close to a deadline.
create or replace function pgq_sql._now() returns timestamptz language sql volatile
return now() + coalesce(nullif(current_setting('test.ahead', true), ''), '0')::interval;

-- The offset is in seconds because the length of a day depends on the session's time zone.
create function pg_temp.at(instant text) returns void language sql as $$
  select set_config('test.ahead', extract(epoch from instant::timestamptz - now()) || ' s', true)
$$;
