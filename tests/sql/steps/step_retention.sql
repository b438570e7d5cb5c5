-- What happens to steps, waits and signals when their job is dead-lettered, replaced or deleted.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(14);

create function pg_temp.steps(job_id bigint) returns text language sql as $$
  select string_agg(concat_ws(':', name, outcome, value), ' ' order by name) from get_steps(job_id)
$$;
create function pg_temp.stored() returns bigint language sql as $$
  select (select count(*) from job_step) + (select count(*) from job_wait)
$$;
select create_queue('letters', keep_done => '0'), create_queue('plain', keep_done => '0', visibility_timeout => '1 h');
select create_queue('q', keep_done => '0', dead_letter_queue => 'letters');

-- A dead letter and its replay.
select enqueue('q', '"job"');
select job_id as job, token from claim('q', 'w') \gset
select save_step(:job, :token, 'charge', '7'), signal(:job, 'early', '1');
select wait_for_any(:job, :token, 'review', '{yes,no}', options => '{"release": false}');
select dead_letter(:job, :token);
select job_id as letter from jobs where queue = 'letters' \gset
select is(pg_temp.steps(:letter), null, 'the steps of the dead job are not those of its letter');
select signal(:letter, 'no', '2'), signal(:letter, 'early', '3');
select job_id as job from redrive_queue('letters') \gset
select is(pg_temp.steps(:job), 'charge:saved:7 early:stored:1 no:stored:2 review:waiting',
  'the replay has them, and the new signals of the dead letter');
select token from claim('q', 'w') \gset
select is(save_step(:job, :token, 'charge', '8')::text, '(7,existing)', 'a step is not repeated');
select is(wait_for_any(:job, :token, 'review', '{other}')::text, '(signalled,no,2,)',
  'the wait keeps all its signals');
select ack(:job, :token);
select set_config('test.ahead', '1 day', true);
select sweep();
select is(pg_temp.stored(), 0::bigint, 'a sweep deletes the rows of all three jobs');

-- A replacement.
select job_id as job from enqueue('plain', '"old"', dedup_key => 'k') \gset
select token from claim('plain', 'w') \gset
select save_step(:job, :token, 'charge'), signal(:job, 'unused');
select wait_for_any(:job, :token, 'review', '{yes,no}', '1 day');
set local client_min_messages = error;
select enqueue('plain', '"new"', dedup_key => 'k', dedup_mode => 'replace');
select is(pg_temp.take('plain'), 'new', 'the replacement of a waiting job is due at once');
select is(pg_temp.steps(:job), 'unused:stored:null', 'it keeps only the signal');
select is(pg_temp.stored(), 1::bigint, 'the rows of the step and the wait are deleted');

-- A dead job.
select token from jobs where job_id = :job \gset
select save_step(:job, :token, 'charge', '9');
select wait_for_any(:job, :token, 'review', '{yes,no}', options => '{"release": false}');
select dead_letter(:job, :token);
select set_config('test.ahead', '2 days', true);
select sweep();
select is(pg_temp.steps(:job), 'charge:saved:9 review:waiting unused:stored:null',
  'a sweep keeps its steps');
select discard_dead(queue => 'plain');
select is(pg_temp.stored(), 0::bigint, 'discard_dead deletes them');

-- A sweep of n jobs deletes at most 20 * n rows. Each of these 25 waits has two.
select enqueue('plain');
select job_id as job, token from claim('plain', 'w') \gset
select count(wait_for_any(:job, :token, i::text, '{yes,no}', options => '{"release": false}'))
from generate_series(1, 25) i;
select ack(:job, :token);
select is(pg_temp.stored(), 50::bigint, 'an ack leaves the rows to a sweep');
select sweep(1);
select is(pg_temp.stored(), 30::bigint, 'a small sweep deletes some of them');
select sweep(1);
select is(pg_temp.stored(), 10::bigint, 'the next one continues');
select sweep(1);
select is(pg_temp.stored(), 0::bigint, 'until none is left');

select * from finish();
rollback;
