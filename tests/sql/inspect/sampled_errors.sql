-- The sampled counts by error that the dashboard shows. The sample of a small table is all of it.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
select plan(6);

-- The coverage test runs all files in one database, where rolled-back rows still occupy pages.
truncate job, dead_job;

create function pg_temp.dead(filter jsonb) returns text language sql as $$
  select string_agg(concat_ws('|', origin, dead_letter_queue, pattern, count, exact), ', '
    order by origin)
  from count_matching_by_error(filter || '{"_sample": true}')
$$;
create function pg_temp.retrying(filter jsonb) returns text language sql as $$
  select string_agg(concat_ws('|', queue, pattern, count, example, exact), ', ' order by queue)
  from count_retrying_by_error(filter || '{"_sample": true}')
$$;

select create_queue('letters'), create_queue('a');
select create_queue('b', dead_letter_queue => 'letters');
select enqueue_many('a', '{1,2}');
select enqueue('b', '3');
select dead_letter(job_id, token, 'no user ' || payload::text)
from unnest('{a,b}'::text[]) q, claim(q, 'w', 10);
select enqueue_many('a', '{4,5}');
select enqueue('b', '6');
select retry(job_id, token, 'busy for ' || payload::text, '1 hour')
from unnest('{a,b}'::text[]) q, claim(q, 'w', 10);
select enqueue('a', delay => '1 hour');

select is(pg_temp.dead('{}'), 'a|no user #|2|t, b|letters|no user #|1|t',
  'dead jobs and dead letters are counted by their origin');
select is(pg_temp.dead('{"queue": "a"}'), 'a|no user #|2|t', 'a queue selects its dead jobs');
select is(pg_temp.dead('{"queue": "letters"}'), 'b|letters|no user #|1|t',
  'a dead-letter queue selects its letters');

select is(pg_temp.retrying('{}'), 'a|busy for #|2|busy for 5|t, b|busy for #|1|busy for 6|t',
  'retrying jobs are counted, and a job that is only delayed is not');
select is(pg_temp.retrying('{"queue": "b"}'), 'b|busy for #|1|busy for 6|t',
  'a queue selects its retrying jobs');
select set_eq($$ select * from count_retrying_by_error('{"_sample": true}') $$,
  'select * from count_retrying_by_error()', 'all columns agree with the count without a sample');

select * from finish();
rollback;
