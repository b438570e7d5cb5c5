-- save_step, get_steps, wait_for and signal.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(45);

create function pg_temp.later(span interval) returns void language sql as $$
  select set_config('test.ahead', (_now() - now() + span)::text, true);
$$;
create function pg_temp.claimed(queue text default 'q') returns text language sql as $$
  select string_agg(job_id || '/' || attempt, ' ' order by job_id) from claim(queue, 'w', 10);
$$;
select create_queue('q', keep_done => '0', visibility_timeout => '1 hour');
select enqueue('q', options => '{"external_id": "order-1"}');
select claim('q', 'w');

select is(save_step(1, 1, 'charge', '{"id": 7}')::text, '("{""id"": 7}",saved)', 'a step is saved');
select is(save_step(1, 1, 'charge', '8')::text, '("{""id"": 7}",existing)', 'the first write wins');
select is(save_step(1, 1, 'nothing')::text, '(null,saved)', 'no value is JSON null');
select is(save_step(1, 2, 'stale', '1')::text, '(,lost)', 'a stale token saves nothing');
select is(save_step(9, 1, 'stale', '1')::text, '(,gone)', 'nor does a missing job');
select is((wait_for(1, 2, 'stale')).outcome, 'lost', 'a stale token begins no wait');
select is((select count(*) from get_steps(1)), 2::bigint, 'only the two steps are stored');

select is(signal(1, 'early', 'null'), 'stored', 'a signal can precede its wait');
select is(signal(1, 'early', '2'), 'duplicate', 'the first signal with a name wins');
select is(wait_for(1, 1, 'early')::text, '(signalled,null,)', 'the wait finds it');
select is(
  (wait_for(1, 1, 'again', '0', signal => 'early')).outcome, 'timed out', 'it ends only one wait');

select is((wait_for(1, 1, 'approved', '3 days')).outcome, 'waiting', 'a wait releases the job');
select is(next_run_at('q'), _now() + '72 hours', 'until the deadline');
select is(
  signal_by_external_id('q', 'order-1', 'approved', '"yes"')::text, '(1,delivered)',
  'a signal by external id');
select is(pg_temp.claimed(), '1/1', 'wakes the job, which has used no attempt');
select is((wait_for(1, 2, 'approved')).value, '"yes"', 'the wait returns the value');
select is((wait_for(1, 2, 'approved')).value, '"yes"', 'also in a replay');

select wait_for(1, 2, 'reply', '1 hour');
select pg_temp.later('30 min');
select promote(1);
select claim('q', 'w');
select is(
  (wait_for(1, 3, 'reply', '1 day')).deadline, _now() + '30 min', 'a replay keeps the deadline');
select pg_temp.later('30 min');
select is(pg_temp.claimed(), '1/1', 'the job runs at the deadline');
select is((wait_for(1, 4, 'reply')).outcome, 'timed out', 'and the wait times out');
select is(signal(1, 'reply', '1'), 'stored', 'a late signal is kept');
select is((wait_for(1, 4, 'reply')).outcome, 'timed out', 'does not change the outcome');
select is((wait_for(1, 4, 'reminder', signal => 'reply')).value, '1', 'and ends the next wait');

select wait_for(1, 4, 'forever');
select suspend(1);
select is(signal(1, 'forever'), 'delivered', 'a suspended job gets its signal');
select is(pg_temp.claimed(), null, 'but stays suspended');
select resume(1);
select is(pg_temp.claimed(), '1/1', 'and is due when it is resumed');

select dead_letter(1, 5, 'failed');
select is(signal(1, 'while dead'), 'stored', 'a dead job keeps a signal');
select redrive('{1}');
select claim('q', 'w');
select is((save_step(1, 6, 'charge')).outcome, 'existing', 'a redrive resumes');
select throws_ok($$select save_step(1, 6, 'reply')$$, 'JQ004', null, 'a step cannot reuse a wait');
select throws_ok($$select wait_for(1, 6, 'charge')$$, 'JQ004', null, 'nor a wait a step');
select throws_ok($$select save_step(1, 6, '')$$, '22023', null, 'an empty name');
select throws_ok($$select signal(1, repeat('x', 201))$$, '22023', null, 'a long name');
select throws_ok($$select wait_for(1, 6, 'w', '-1 s')$$, '22023', null, 'a negative timeout');
select throws_ok(
  $$select save_step(1, 6, 'big', to_jsonb(repeat('x', 1048575)))$$, 'JQ007', null, 'a large value');

select ack(1, 6);
select is_empty('select * from get_steps(1)', 'the steps end with the job');
select is(signal(1, 'late'), 'gone', 'and it takes no signal');
select is(signal_by_external_id('q', 'order-1', 'late')::text, '(,gone)', 'also by external id');
select pg_temp.later('1 day');
select sweep();
select is_empty('select * from job_step', 'a sweep deletes the rows');

select create_queue('ordered', keep_done => '0'), create_queue('shared', keep_done => '0', group_limit => 2);
select enqueue(q, group_key => 'g') from unnest('{ordered,shared}'::text[]) q, generate_series(1, 4)
order by q;
select wait_for(job_id, token, 'go') from claim('ordered', 'w', 10);
select is(pg_temp.claimed('ordered'), null, 'a waiting job keeps the only slot of its group');
select wait_for(job_id, token, 'go') from claim('shared', 'w', 10);
select is(pg_temp.claimed('shared'), '8/1 9/1', 'and frees one of several');

select create_queue('brief', keep_done => '0', expires_in => '1 min');
select enqueue('brief');
select wait_for(job_id, token, 'go') from claim('brief', 'w');
select pg_temp.later('2 min');
select is(signal(10, 'go'), 'stored', 'a signal is not delivered to an expired job');

select create_queue('replaced', keep_done => '0', visibility_timeout => '1 min');
select enqueue('replaced', dedup_key => 'k');
select wait_for(job_id, token, 'go', '1 day') from claim('replaced', 'w');
select enqueue('replaced', dedup_key => 'k', dedup_mode => 'replace');
select is(pg_temp.claimed('replaced'), '11/1', 'the replacement of a waiting job is due at once');
select is_empty('select * from get_steps(11)', 'and has no wait');

select pg_temp.later('1 min');
select is((save_step(id, token, 'late')).outcome, 'lost', 'an expired lease saves no step')
from job where id = 11;
select is((wait_for(id, token, 'late', '0')).outcome, 'lost', 'and begins no wait')
from job where id = 11;

select * from finish();
rollback;
