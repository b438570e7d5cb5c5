-- explain_signal and get_waits.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(21);

create function pg_temp.wait(
  name text, signals text[], timeout interval default null, options jsonb default '{}'
) returns text language sql as $$
  select w.outcome
  from jobs j, wait_for_any(
    j.job_id, j.token, name, signals, timeout, options => options || '{"release": false}') w
  where j.payload = '"job"'
$$;
create function pg_temp.explained(payload text, name text) returns text language sql as $$
  select explain_signal(pg_temp.id(payload), name)::text
$$;
select create_queue('q', visibility_timeout => '1 day');
select job_id as job from enqueue('q', '"job"') \gset
select token from claim('q', 'w') \gset
select save_step(:job, :token, 'step');

select is_empty(format('select get_waits(%s)', :job), 'a step is not a wait');
select is(pg_temp.explained('job', 'yes'), '(,{})', 'a signal before its wait is not too late');

select pg_temp.wait('review', '{yes,no}', '1 h');
select set_config('test.ahead', '1 min', true);
select pg_temp.wait('nap', '{wake}', '1 day', '{"sleep": true}');
select set_config('test.ahead', '2 min', true);
select pg_temp.wait('payment', '{paid}');
select results_eq(
  format('select name, outcome, signals, sleep, deadline - now() from get_waits(%s)', :job),
  $$ values ('review', 'waiting', '{yes,no}'::text[], false, interval '1 h'),
       ('nap', 'waiting', '{wake}', true, '24 h 1 min'),
       ('payment', 'waiting', '{paid}', false, null) $$,
  'get_waits lists waits and sleeps, oldest first');
select set_eq(
  format($$ select unnest(waiting_for) from explain_signal(%s, 'payed') $$, :job),
  array['yes', 'no', 'paid'], 'waiting_for has the signals of the open waits, but not of sleeps');
select is(too_late, null, 'an unknown name is not too late') from explain_signal(:job, 'payed');

select signal(:job, 'paid'), set_config('test.ahead', '1 h', true);
select pg_temp.wait('payment', '{paid}'), pg_temp.wait('review', '{yes,no}');
select results_eq(
  format('select outcome from get_waits(%s)', :job), array['timed out', 'waiting', 'signalled'],
  'get_waits shows the outcomes');
select is(pg_temp.explained('job', 'paid'), '(,{})', 'a wait has taken the signal');
select is(signal(:job, 'no'), 'stored', 'a signal after the timeout is stored');
select is(pg_temp.explained('job', 'no'), '("timed out",{})', 'and is too late');
select pg_temp.wait('second review', '{yes}');
select is(pg_temp.explained('job', 'yes'), '(,{yes})', 'a later wait can take a signal');

select dead_letter(:job, :token);
select is(pg_temp.explained('job', 'yes'), '(dead,{})', 'a dead job waits for nothing');
select is(pg_temp.explained('job', 'paid'), '(,{})', 'a signal that it took was not too late');
select is(count(*), 4::bigint, 'a dead job keeps its waits') from get_waits(:job);
select discard_dead(array[:job]);
select is(explain_signal(:job, 'yes')::text, '(,{})', 'a job that is gone has no explanation');
select is_empty(format('select get_waits(%s)', :job), 'and no waits');

select create_queue('letters');
select create_queue('brief', expires_in => '1 min', dead_letter_queue => 'letters');
select enqueue('brief', '"brief"');
select wait_for(job_id, token, 'go') from claim('brief', 'w');
select is(pg_temp.explained('brief', 'go'), '(,{go})', 'a released job waits for its signal');
select set_config('test.ahead', '2 h', true);
select is(pg_temp.explained('brief', 'go'), '(expired,{})', 'until it expires');
select sweep();
select is(explain_signal(job_id, 'go')::text, '(dead,{})', 'a dead letter counts as dead')
from jobs where queue = 'letters';

select throws_ok($$ select explain_signal(null, 'go') $$, '22023', null, 'a null job_id');
select throws_ok($$ select explain_signal(1, '') $$, '22023', null, 'an empty name');
select throws_ok($$ select get_waits(null) $$, '22023', null, 'a null job_id in get_waits');

select * from finish();
rollback;
