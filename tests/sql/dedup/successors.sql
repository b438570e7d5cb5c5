-- A successor waits for its predecessor, and a predecessor does not return to its queue.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(74);

create function pg_temp.put(payload text, more_arguments text default '') returns text
language plpgsql as $$
declare
  outcome text;
begin
  execute format(
    'select outcome from enqueue(''q'', $1, dedup_key => ''k'', dedup_mode => ''replace''%s)',
    more_arguments)
  into outcome using to_jsonb(payload);
  return outcome;
end
$$;

-- Empties the queue, and claims the job "old".
create function pg_temp.start(more_arguments text default '') returns void language sql as $$
  select cancel(job_id, cascade => true) from jobs;
  select discard_done(job_id) from done_jobs;
  select discard_dead(array[job_id]) from dead_jobs;
  select pg_temp.put('old', more_arguments);
  select pg_temp.take();
$$;

create function pg_temp.error_of_old() returns text language sql as $$
  select last_error from done_jobs where payload = '"old"'
$$;

select create_queue('q', keep_done => '1 day', visibility_timeout => '1 min', retry_delay => '1 s');
select create_queue('side');

-- The predecessor succeeds.
select pg_temp.start();
select is(pg_temp.put('second'), 'inserted', 'a running job gets a successor');
select is(pg_temp.take(), '', 'which does not start beside it');
select is(pg_temp.put('new'), 'replaced', 'a later call replaces the successor');
select is(pg_temp.take(), '', 'which still waits');
select is(
  (select blocking_job_id from explain_job(pg_temp.id('new')) where reason = 'dependency'),
  pg_temp.id('old'), 'explain_job names the predecessor');
select is(pg_temp.settle('ack', 'old'), 'acked', 'the predecessor is acked');
select is(pg_temp.take(), 'new', 'and the successor runs');
select is(pg_temp.settle('retry', 'new'), 'retried', 'a job without a successor is retried');

-- Its attempt ends in any other way.
select pg_temp.start($$, options => '{"external_id": "first"}'$$);
select pg_temp.put('new');
select is(pg_temp.settle('retry', 'old', $$, 'down'$$), 'cancelled', 'retry cancels it');
select is(pg_temp.states(), 'old:cancelled new:ready', 'the successor is ready');
select is(pg_temp.error_of_old(), 'down', 'history has the error');
select results_eq($$ select error from get_job_errors(pg_temp.id('old')) $$, array['down'],
  'so does the list of errors');
select is(pg_temp.put('old', $$, options => '{"external_id": "first"}'$$), 'existing',
  'repeating the old request does not replace the successor');
select is((select job_id from get_job_by_external_id('q', 'first')), pg_temp.id('new'),
  'the external id names the job that does the work');
select is(pg_temp.take(), 'new', 'the successor runs');
select pg_temp.settle('ack', 'new');
select is(restore_job(pg_temp.id('old')), 'duplicate', 'the old payload cannot be restored');

select pg_temp.start($$, max_attempts => 1, options => '{"on_failure": {"queue": "side"}}'$$);
select pg_temp.put('new');
select is(pg_temp.settle('retry', 'old'), 'cancelled', 'it does not die after its last attempt');
select is(pg_temp.states(), 'old:cancelled new:ready', 'and starts no follow-up job');

select pg_temp.start();
select pg_temp.put('new');
select is(pg_temp.settle('dead_letter', 'old', $$, 'bad'$$), 'cancelled', 'dead_letter cancels it');
select is(pg_temp.error_of_old(), 'bad', 'with its error');

select pg_temp.start();
select pg_temp.put('new');
select is(pg_temp.settle('release', 'old', $$, '1 h'$$), 'cancelled', 'a snooze cancels it');
select is(pg_temp.take(), 'new', 'and does not delay the successor');

select pg_temp.start();
select pg_temp.put('new');
select is(
  (select w.outcome from jobs j, wait_for(j.job_id, j.token, 'go') w where j.state = 'running'),
  'waiting', 'a wait stops the handler');
select is(pg_temp.states(), 'old:cancelled new:ready', 'and cancels the job');

select pg_temp.start();
select pg_temp.at((_now() + '2 min')::text);
select is(pg_temp.put('new'), 'inserted', 'a job with an expired lease gets a successor');
select is(pg_temp.take(), 'new', 'the claim that recovers the lease takes the successor');
select is(pg_temp.error_of_old(), _expiry_error(), 'the predecessor has the error of its lease');

select pg_temp.start(', max_attempts => 1');
select pg_temp.put('new');
select pg_temp.at((_now() + '2 min')::text);
select sweep();
select is(pg_temp.states(), 'old:cancelled new:ready', 'a last lease that expires is no death');

select pg_temp.start($$, expires_in => '10 s'$$);
select pg_temp.put('new', $$, on_dead => 'cancel'$$);
select pg_temp.at((_now() + '20 s')::text);
select sweep();
select is(pg_temp.take(), 'new', 'on_dead does not apply to a predecessor that expires');

select pg_temp.start();
select pg_temp.put('new');
select cancel(pg_temp.id('old'));
select is(pg_temp.take(), 'new', 'nor to one that a caller cancels');
select pg_temp.settle('ack', 'new');
select is(restore_job(pg_temp.id('old')), 'restored', 'the caller can restore that job');
select is(pg_temp.take(), 'old', 'which then runs after the newer payload');

-- A batch has jobs with each outcome.
select pg_temp.start();
select pg_temp.put('new');
select enqueue('q', '"last"', max_attempts => 1), enqueue('q', '"plain"', dedup_key => 'other');
select pg_temp.take();
select results_eq(
  $$ select r.outcome
    from (select array_agg(job_id order by job_id) as ids, array_agg(token order by job_id) as tokens
      from jobs where state = 'running') j, retry_many(j.ids, j.tokens, '{a,b,c}') r $$,
  array['cancelled', 'dead', 'retried'], 'retry_many settles each job by itself');
select is(pg_temp.error_of_old() || (select error from dead_jobs), 'ab', 'each has its own error');

select pg_temp.start();
select enqueue_many('q', array['"a"', '"new"']::jsonb[], dedup_keys => '{k,k}',
  dedup_mode => 'debounce', dedup_for => '5 s');
select pg_temp.settle('retry', 'old');
select is(pg_temp.states(), 'old:cancelled new:scheduled', 'a successor keeps its quiet period');

-- The successor ends first.
select pg_temp.start();
select pg_temp.put('second');
select cancel(pg_temp.id('second'));
select is((select job_id from dedup_keys), pg_temp.id('old'), 'the key returns to the predecessor');
select is(pg_temp.settle('retry', 'old'), 'retried', 'which is retried again');
select is(pg_temp.put('new'), 'replaced', 'and which the next call replaces');

select pg_temp.start();
select pg_temp.put('second');
select dead_letter_job(pg_temp.id('second'));
select pg_temp.put('new');
select is(pg_temp.take(), '', 'after the death of a successor, the next one waits too');

select pg_temp.start();
select pg_temp.put('second', $$, options => '{"suspended": true}'$$);
select pg_temp.put('new');
select is((select waits_for from job where id = pg_temp.id('new')), null,
  'a suspended successor is not taken for a job that on_dead holds');
select is(resume(pg_temp.id('new')), 'resumed', 'a suspended successor stays so when replaced');
select is(pg_temp.take(), '', 'and waits after it is resumed');
select pg_temp.settle('ack', 'old');
select is(pg_temp.take(), 'new', 'until its predecessor has ended');

-- Groups.
select pg_temp.start($$, group_key => 'g'$$);
select pg_temp.put('new', $$, group_key => 'g'$$);
select pg_temp.put_group('later', 'g');
select pg_temp.take();
select pg_temp.at((_now() + '1 s')::text);
select pg_temp.settle('retry', 'old');
select is(pg_temp.take(), 'new', 'a successor keeps its position in its group');
select pg_temp.settle('ack', 'new');
select is(pg_temp.take(), 'later', 'and the group continues');

-- Trees and dependencies.
select pg_temp.start();
select enqueue('side', '"dependent"', depends_on => array[pg_temp.id('old')]);
select pg_temp.put('new');
select is(pg_temp.settle('retry', 'old'), 'retried', 'a job with a dependent keeps its retries');
select pg_temp.at((_now() + '5 s')::text);
select is(pg_temp.take(), 'old', 'and its successor waits');
select pg_temp.settle('ack', 'old');
select is(pg_temp.take() || ' ' || pg_temp.take('side'), 'new dependent', 'no work is lost');

select pg_temp.start();
select enqueue('side', '"parent"', delay => '1 day');
select pg_temp.settle('ack', 'old');
select pg_temp.put('child', ', parent_id => ' || pg_temp.id('parent'));
select pg_temp.take();
select pg_temp.put('new');
select is(pg_temp.settle('retry', 'child'), 'retried', 'a child keeps its retries');

select pg_temp.start();
select enqueue('side', '"child"', parent_id => pg_temp.id('old'));
select pg_temp.settle('ack', 'old');
select pg_temp.put('new');
select is(pg_temp.take(), '', 'the successor of a parent waits for the whole tree');
select pg_temp.take('side');
select pg_temp.settle('ack', 'child');
select is(pg_temp.take(), 'old', 'the parent runs for the results of its children');
select is(pg_temp.settle('retry', 'old'), 'cancelled', 'a failure then cancels it');

select pg_temp.start();
select pg_temp.put('child', ', parent_id => ' || pg_temp.id('old'));
select is(pg_temp.take(), 'child', 'a child that takes its parent''s key does not wait for it');

select pg_temp.start();
select pg_temp.put('next', format($$, depends_on => '{%s}', on_dead => 'run'$$, pg_temp.id('old')));
select is(pg_temp.settle('retry', 'old'), 'retried', 'depends_on keeps the predecessor''s retries');
select pg_temp.put('new');
select is(pg_temp.states(), 'old:cancelled new:ready', 'until a call without it replaces the job');

select pg_temp.start();
select enqueue('side', '"first"');
select pg_temp.put('new', format($$, depends_on => '{%s}'$$, pg_temp.id('first')));
select pg_temp.take('side');
select pg_temp.settle('ack', 'first');
select is(pg_temp.take(), '', 'a successor whose dependency is done waits for its predecessor');
select is(
  (select outcome from enqueue('q', dedup_key => 'k')), 'existing', 'and still holds the key');
select pg_temp.settle('retry', 'old');
select is(pg_temp.take(), 'new', 'it then runs');

-- An import releases the lease of the predecessor, which has not failed.
select pg_temp.start();
select pg_temp.put('new');
create temporary table exported as select array(select export_jobs('{q}')) as lines;
select cancel(job_id) from jobs;
select discard_done(job_id) from done_jobs;
select count(*) from exported e, import_jobs(e.lines);
select pg_temp.at((_now() + '1 s')::text);
select is(pg_temp.take(), 'old', 'an imported successor waits');
select is(pg_temp.settle('retry', 'old'), 'cancelled', 'and supersedes its predecessor');
select is(pg_temp.take(), 'new', 'it then runs');

-- Schedules.
select pg_temp.settle('ack', 'new');
select schedule('tick', 'q', every => '1 h', payload => '"old"', dedup_key => 'k');
select run_schedule('tick');
select pg_temp.take();
select pg_temp.put('new');
select is(pg_temp.settle('retry', 'old'), 'cancelled', 'the job of a schedule is superseded too');
select unschedule('tick');

-- Windows.
select pg_temp.start($$, dedup_for => '1 s'$$);
select pg_temp.settle('retry', 'old', $$, delay => '1 h'$$);
select pg_temp.at((_now() + '5 min')::text);
select sweep();
select is(pg_temp.put('second', $$, dedup_for => '1 s'$$), 'inserted', 'the next window has a job');
select is(pg_temp.states(), 'old:cancelled second:ready', 'which supersedes a job that has failed');
select pg_temp.at((_now() + '2 s')::text);
select pg_temp.put('third', $$, dedup_for => '1 s'$$);
select pg_temp.at((_now() + '2 s')::text);
select pg_temp.put('new');
select cancel(pg_temp.id('third'));
select is(pg_temp.take(), 'second', 'but waits for one that has not started, also beyond a gap');
select pg_temp.settle('ack', 'second');
select is(pg_temp.take(), 'new', 'and runs after it');

select pg_temp.start();
select pg_temp.settle('ack', 'old');
select pg_temp.put('first', $$, dedup_for => '1 s', delay => '1 day'$$);
select pg_temp.at((_now() + '2 s')::text);
select pg_temp.put('second', $$, dedup_for => '1 s', delay => '1 day'$$);
select is(pg_temp.states(), 'old:done first:scheduled second:waiting',
  'a delayed job stays if it is due before its successor');
select pg_temp.at((_now() + '2 s')::text);
select pg_temp.put('new', $$, dedup_for => '1 s'$$);
select is(pg_temp.take(), 'new', 'a successor does not wait for the delays of earlier windows');
select is(pg_temp.states(), 'old:done first:cancelled second:cancelled new:running',
  'whose jobs are cancelled');

-- Under these policies, a job that has started is not replaced even while it waits for a retry.
select alter_queue('q', policy => 'stately');
select pg_temp.start();
select pg_temp.settle('retry', 'old', $$, 'down', '1 h'$$);
select is(pg_temp.put('new'), 'inserted', 'stately adds a job');
select is(pg_temp.take(), 'new', 'which does not wait for the backoff');
select is(pg_temp.error_of_old(), 'down', 'the failed job is cancelled');

select alter_queue('q', policy => 'short');
select pg_temp.start();
select pg_temp.put('new');
select is(pg_temp.take(), '', 'under short, a successor waits too');
select pg_temp.start();
select enqueue('q', '"new"', dedup_key => 'k');
select is(pg_temp.take(), 'new', 'but a job that ignore adds does not');

select * from finish();
rollback;
