-- retry_window.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(12);

create function pg_temp.seconds(queue text) returns numeric[] language sql as $$
  select array[extract(epoch from shortest), extract(epoch from mean), extract(epoch from longest)]
  from retry_window(queue)
$$;

select create_queue('default');
select is(pg_temp.seconds('default'), '{90866.8,113583.5,136300.2}',
  'the defaults: 0.5 + 1 + ... + 8192 s and nine times 3 hours, with jitter');
select alter_queue('default', max_attempts => 1);
select is(pg_temp.seconds('default'), '{0,0,0}', 'one attempt has no retry');

select create_queue(backoff, max_attempts => 5, retry_backoff => backoff, retry_factor => 3,
  retry_delay => '10 s', retry_jitter => '[0,2]')
from unnest('{fixed,linear,exponential}'::text[]) backoff;
select is(pg_temp.seconds('fixed'), '{0,40,80}', 'fixed: 4 * 10 s');
select is(pg_temp.seconds('linear'), '{0,100,200}', 'linear: 10 + 20 + 30 + 40 s');
select is(pg_temp.seconds('exponential'), '{0,400,800}', 'exponential: 10 + 30 + 90 + 270 s');
select alter_queue('exponential', retry_max_delay => '1 min');
select is(pg_temp.seconds('exponential'), '{0,160,320}', 'retry_max_delay applies before jitter');
select alter_queue('linear', expires_in => '150 s');
select is(pg_temp.seconds('linear'), '{0,100,150}', 'each value is limited to expires_in');

select alter_queue('fixed', max_attempts => 1000001);
select is(pg_temp.seconds('fixed'), '{0,1e7,2e7}', 'a million equal delays');
select alter_queue('fixed', max_attempts => 2000000000);
select is(pg_temp.seconds('fixed'), '{0,9007199254.74,9007199254.74}', 'the longest duration');
select create_queue('long', max_attempts => 2001, retry_backoff => 'linear', retry_delay => '1 s',
  retry_max_delay => '1 day');
select cmp_ok(abs((pg_temp.seconds('long'))[2] / (2000 * 2001 / 2) - 1), '<=', 0.01,
  'the sum of 2000 growing delays is accurate to 1%');

select throws_ok($$ select retry_window('none') $$, 'JQ001', null, 'an unknown queue');
select throws_ok($$ select retry_window(null) $$, '22023', null, 'null');

select * from finish();
rollback;
