-- claim_delay_ms.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(25);
select pg_temp.at('2100-01-01 00:00:00+00');
create function pg_temp.delay(queue text) returns integer return claim_delay_ms(queue, 999999);

select create_queue('q');
select throws_ok($$ select claim_delay_ms('nowhere') $$, 'JQ001', null, 'unknown queue');
select throws_ok($$ select claim_delay_ms('q', 0) $$, '22023', null, 'max_ms of 0');
select throws_ok($$ select claim_delay_ms('q', null) $$, '22023', null, 'null max_ms');
select is(claim_delay_ms('q'), 1000, 'an empty queue returns the default maximum');
select enqueue('q', delay => '100 years');
select is(claim_delay_ms('q', 2147483647), 2147483647, 'a distant job does not overflow');
select enqueue('q', delay => '1500.2 ms');
select is(pg_temp.delay('q'), 1501, 'the time until a job is rounded up');
select enqueue('q');
select is(pg_temp.delay('q'), 50, 'a ready job gives a short delay');
select is(claim_delay_ms('q', 1), 1, 'max_ms also bounds that delay');
select pause_queue('q');
select is(pg_temp.delay('q'), 999999, 'a paused queue returns the maximum');

select create_queue('groups', dead_group => 'block');
select pg_temp.put_group('a b c', 'g', 'groups');
select pg_temp.take('groups', 1);
select is(pg_temp.take('groups') || pg_temp.delay('groups'), '999999', 'a busy group is not due');
select pg_temp.settle('dead_letter', 'a');
select is(pg_temp.take('groups') || pg_temp.delay('groups'), '999999', 'nor is a blocked group');

select create_queue('slots');
select enqueue('slots', to_jsonb(p)) from unnest('{d,e,f,g}'::text[]) p;
select claim('slots', 'w', 1, '10 s'), claim('slots', 'w', 1, '20 s');
select alter_queue('slots', max_running => 2);
select is(pg_temp.delay('slots'), 10000, 'a new max_running counts earlier leases');
select pg_temp.settle('ack', 'd');
select is(pg_temp.delay('slots'), 50, 'an ack frees capacity');
select claim('slots', 'w', 1, '30 s');
select is(pg_temp.delay('slots'), 20000, 'at max_running, the first lease must end');
select alter_queue('slots', max_running => 1);
select is(pg_temp.delay('slots'), 30000, 'above max_running, more leases must end');

select create_queue('rate', rate_limit => 2, rate_interval => '100 s', visibility_timeout => '1 h');
select enqueue('rate') from generate_series(1, 3);
select claim('rate', 'w');
select is(pg_temp.delay('rate'), 50, 'below rate_limit, a job is ready');
select pg_temp.at('2100-01-01 00:00:10+00');
select claim('rate', 'w');
select is(pg_temp.delay('rate'), 90000, 'at rate_limit, the oldest start must stop counting');
select schedule(name => 'tick', queue => 'rate', cron => '* * * * *');
select is(pg_temp.delay('rate'), 50000, 'a limit does not delay a schedule tick');
select unschedule('tick');
select pg_temp.at('2100-01-01 00:01:39.999+00');
select is_empty($$ select claim('rate', 'w') $$, 'a claim just before the time is empty');
select is(pg_temp.delay('rate'), 1, 'one millisecond remains');
select pg_temp.at('2100-01-01 00:01:40+00');
select isnt_empty($$ select claim('rate', 'w') $$, 'a claim at the time succeeds');
select is(pg_temp.delay('rate'), 999999, 'without waiting jobs, the limit is ignored');

select create_queue('two', max_running => 2, visibility_timeout => '30 s');
select pg_temp.put_group('x y', null, 'two'), pg_temp.take('two'), pg_temp.settle('release', 'x');
select is(pg_temp.delay('two'), 50, 'a release frees capacity');
select pg_temp.at('2100-01-01 00:01:50+00'), alter_queue('two', max_running => 1);
select is(pg_temp.delay('two'), 20000, 'a new max_running counts the rest of a lease');

select create_queue('late', visibility_timeout => '30 s');
select pg_temp.put_group('u v', null, 'late'), pg_temp.take('late', 1);
select pg_temp.at('2100-01-01 00:02:00+00'), alter_queue('late', max_running => 1);
select is(pg_temp.delay('late'), 20000, 'so does the first max_running of a queue');

select * from finish();
rollback;
