-- A waiting job in trees, history, exports and reports.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(35);

create function pg_temp.later(span interval) returns void language sql as $$
  select set_config('test.ahead', (_now() - now() + span)::text, true);
$$;
create function pg_temp.claimed(queue text) returns text language sql as $$
  select string_agg(concat_ws('/', job_id, children), ' ') from claim(queue, 'w', 10);
$$;
create function pg_temp.token(job_id bigint) returns bigint language sql as $$
  select token from job where id = job_id;
$$;
select create_queue(name, keep_done => '0', visibility_timeout => '1 day') from unnest('{p,c}'::text[]) name;

select enqueue('p');
select claim('p', 'w');
select enqueue('c', parent_id => 1);
select wait_for(1, 1, 'abort');
select enqueue('c', parent_id => 1);
set constraints all immediate;
select is(
  (select string_agg(reason, ',') from explain_job(1) where reason <> 'no live worker'), 'wait',
  'children do not hold up a waiting parent');
select signal(1, 'abort');
select is(pg_temp.claimed('p'), '1', 'a signal wakes it, and it is not told of finished children');
select wait_for(1, 2, 'abort'), wait_for(1, 2, 'nap', '1 hour');
select pg_temp.later('1 hour');
select is(pg_temp.claimed('p'), '1', 'so does a deadline');
select wait_for(1, 3, 'nap');
select ack(job_id, token) from claim('c', 'w', 10);
select ack(1, 3);
select is(pg_temp.claimed('p'), '1/2', 'it runs again after children that ended during that run');
select enqueue('c', parent_id => 1);
select wait_for_any(1, 4, 'left open', '{x}', options => '{"release": false}');
select ack(1, 4);
select is(signal(1, 'x'), 'stored', 'an acked parent has left its wait');
select is(pg_temp.claimed('p'), null, 'and does not run before its child');
select ack(job_id, token) from claim('c', 'w');
select is(pg_temp.claimed('p'), '1/3', 'but after it');
select enqueue('c', parent_id => 1);
select wait_for(1, 5, 'last');
select ack(job_id, token) from claim('c', 'w');
select signal(1, 'last');
select is(pg_temp.claimed('p'), '1/4', 'a woken parent learns of children that have ended');
select wait_for(1, 6, 'last');
select ack(1, 6);
select is_empty('table job', 'and needs no further run');

select create_queue('q', visibility_timeout => '1 day', keep_done => '1 day');
select job_id as id from enqueue('q', expires_in => '2 days') \gset
select wait_for_any(job_id, token, 'review', '{yes,no}') from claim('q', 'w');
select is(next_run_at('q'), null, 'a wait without a deadline is never due');
select is(
  (select detail from explain_job(:id) limit 1),
  '"review" waits for one of the signals "yes", "no" and has no deadline', 'all signals are named');
select is(explain_signal(:id, 'ja')::text, '(,"{no,yes}")', 'also to a sender');
select cancel(:id);
select is((select run_at from done_jobs), _now(), 'the history has the start of the wait');
select restore_job(:id);
select is((select expires_at - _now() from job), '2 days', 'a restore restarts the expiry');
select is((wait_for(job_id, token, 'review')).outcome, 'waiting', 'and the job waits again')
from claim('q', 'w');
select dead_letter_job(:id);
select is((select run_at from dead_jobs), _now(), 'a dead job has the start of the wait');
select is((explain_signal(:id, 'yes')).too_late, 'dead', 'a signal is too late for it');
select redrive(array[:id]);
select claim('q', 'w');
select wait_for(:id, pg_temp.token(:id), 'reply', '0');
select is((explain_signal(:id, 'reply')).too_late, 'timed out', 'and for a wait that timed out');
select wait_for_any(:id, pg_temp.token(:id), 'nap', '{nap}', '1 hour', null, '{"sleep": true}');
select is(
  (select detail from explain_job(:id) limit 1), 'the job sleeps in "nap"', 'a sleep is a sleep');
select is(next_run_at('q') - _now(), '1 hour', 'and is due at its end');

create temporary table backup as select array(select export_jobs('{q}')) as lines;
select purge_queue('q');
select import_jobs(lines) from backup;
select id from job \gset
select results_eq(
  format('select name, signals, sleep from get_waits(%s) order by name', :id),
  $$values ('nap', '{nap}'::text[], true), ('reply', '{reply}', false),
    ('review', '{yes,no}', false)$$,
  'an import keeps the waits');
select throws_like(
  $$select import_jobs(array(select replace(l, '["yes", "no"]', '["a", "b"]')
    from unnest(lines) l)) from backup$$,
  '%"signals" must list%', 'and checks their signals');

select create_queue('letters', keep_done => '0');
select alter_queue('q', dead_letter_queue => 'letters');
select dead_letter_job(:id);
select id from job \gset
select is_empty(format('select * from get_waits(%s)', :id), 'a dead letter does not wait');
select is((explain_signal(:id, 'no')).too_late, 'dead', 'a signal is too late for it');
select signal(:id, 'no');
select redrive_queue('letters');
select is((wait_for_any(job_id, token, 'review', null)).signal, 'no', 'but reaches its replay')
from claim('q', 'w');
select id from job \gset
select is(explain_signal(:id, 'no')::text, '(,{})', 'a signal that a wait took is not late');
select pg_temp.later('2 days');
select is(explain_signal(-1, 'no')::text, '(,{})', 'nor is one for a missing job');
select purge_queue('q'), cancel(:id);
select pg_temp.later('2 days');
select _sweep_steps(100);
select is_empty('table job_wait', 'a sweep deletes the waits of deleted jobs');

select job_id as id from enqueue('p', dedup_key => 'k') \gset
select wait_for_any(job_id, token, 'review', '{yes,no}') from claim('p', 'w');
select enqueue('p', dedup_key => 'k', dedup_mode => 'replace');
select is_empty('table job_wait', 'so does a replacement');
select cancel(:id);

select job_id as id from enqueue('p', group_key => 'g') \gset
select claim('p', 'w');
select enqueue('c', parent_id => :id);
select wait_for(:id, 1, 'abort');
select is(pg_temp.claimed('p'), null, 'a parent in a group waits');
select signal(:id, 'abort');
select is(pg_temp.claimed('p'), :id::text, 'and is woken');
select wait_for(:id, 2, 'abort'), ack(:id, 2);
select is(pg_temp.claimed('p'), null, 'after its ack it waits for the child');
select ack(job_id, token) from claim('c', 'w');
select is(pg_temp.claimed('p'), :id || '/1', 'and runs again');

select create_queue(name, keep_done => '0', visibility_timeout => '1 day') from unnest('{p2,c2}'::text[]) name;
create function pg_temp.children_after(settle text) returns bigint language plpgsql as $$
declare
  parent constant bigint := (select job_id from enqueue('p2'));
  seen bigint;
begin
  perform claim('p2', 'w');
  perform enqueue('c2', parent_id => parent);
  perform wait_for(parent, 1, 'abort');
  perform signal(parent, 'abort');
  perform wait_for(job_id, token, 'abort') from claim('p2', 'w');
  perform ack(job_id, token) from claim('c2', 'w');
  execute format('select %I(%s, 2, delay => ''0'')', settle, parent);
  select c.children into seen from claim('p2', 'w') c;
  return seen;
end
$$;
select is(pg_temp.children_after(settle), 1::bigint, settle || ' reveals the ended children')
from unnest('{release,retry}'::text[]) settle;

select * from finish();
rollback;
