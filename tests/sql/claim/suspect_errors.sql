-- Only expired leases make a suspect, whatever text a handler fails with.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
\ir ../support/no_history_sweep.sql
select plan(9);

-- Runs one attempt of six new jobs for each step, and returns how many of them one worker then gets.
-- A step is `crash`, `silent` for a failure without a text, or the text of a failure.
create function pg_temp.held_after(variadic steps text[]) returns bigint language plpgsql as $$
declare
  name constant text := md5(steps::text);
  step text;
begin
  perform create_queue(name, max_attempts => 20), enqueue_many(name, '{1,2,3,4,5,6}');
  foreach step in array steps loop
    perform claim(name, name || i) from generate_series(1, 6) i;
    if step = 'crash' then
      perform pg_temp.at((_now() + '10 min')::text);
      perform sweep();
    else
      perform retry(j.job_id, j.token, error => nullif(step, 'silent'), delay => '0')
      from jobs j where j.queue = name;
    end if;
  end loop;
  return (select count(*) from claim(name, name, 6));
end
$$;

select is(pg_temp.held_after(variadic steps), held::bigint, array_to_string(steps, ', '))
from (
  values ('{crash, crash}'::text[], 4),
    ('{lease expired, crash}', 6),
    ('{lease expired, lease expired}', 6),
    ('{lease expired, crash, crash}', 4),
    ('{lease expired, crash, crash, crash}', 1),
    ('{crash, silent, crash}', 6),
    ('{crash, crash, lease expired}', 6),
    ('{crash, crash, lease expired, crash}', 6)
) cases (steps, held);

select count(cancel(job_id)) from jobs;
select count(*) from sweep();
select is_empty('table suspect', 'a sweep deletes the rows of ended jobs');

select * from finish();
rollback;
