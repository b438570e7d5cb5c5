-- An export of named queues, and the end of an expired lease in it.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(9);

select create_queue(name, visibility_timeout => '1 s', retry_delay => '0')
from unnest('{q,other}'::text[]) name;
select enqueue('q', '"again"', options => '{"external_id": "x"}'), enqueue('other');
select retry(job_id, token, 'first') from claim('q', 'w');
select enqueue('q', '"last"', max_attempts => 1);
select set_config('test.ahead', '1 s', true);
create temp table lease as select * from claim('q', 'crashed', 2);
select set_config('test.ahead', '9 s', true);
create temp table exported as select * from export_jobs('{q}') with ordinality e (line, number);
select is(array(select export_jobs('{q,q}')), array(select line from exported order by number),
  'a queue that is named twice is exported once');

create function pg_temp.import_as(queue text) returns bigint language sql as $$
  select count(*) from import_jobs(array(
    select replace(line, '"q"', to_json(queue)::text) from exported order by number))
$$;
create function pg_temp.errors(queue text) returns text[] language sql as $$
  select array_agg(format('%s %s %s %s %s', j.payload, e.attempt, e.worker, e.error, e.failed_at)
    order by j.payload::text, e.attempt)
  from all_jobs j, get_job_errors(j.job_id) e
  where j.queue = errors.queue
$$;
select create_queue('existing'), pg_temp.import_as('existing'), pg_temp.import_as('new');
select is(array(select lease_until from jobs where queue = name), array(select lease_until from lease),
  'an expired lease keeps its end in the queue ' || name)
from unnest('{new,existing}'::text[]) name;
select is(pg_temp.errors('new'), pg_temp.errors('q'), 'the import adds no error');
select set_config('test.ahead', '10 s', true), pg_temp.swept();
select is(cardinality(pg_temp.errors('q')), 3, 'a sweep records both leases');
select is(pg_temp.errors(name), pg_temp.errors('q'), 'with the same times in the queue ' || name)
from unnest('{new,existing}'::text[]) name;

select enqueue('other', depends_on => array(select job_id from jobs where queue = 'q'));
select throws_ok(format('select export_jobs(%L)', array[name]), 'JQ004', null,
  'a link to another queue is found from the queue ' || name)
from unnest('{q,other}'::text[]) name;

select * from finish();
rollback;
