-- change_jobs: actions, dry runs, cursors and trees.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(28);

-- Returns the outcomes in id order.
create function pg_temp.change(
  action text, filter jsonb default '{"queue": "q"}', dry boolean default false,
  cascade boolean default false)
returns text language sql as $$
  select string_agg(outcome, ', ') from change_jobs($1, $2, dry_run => $3, cascade => $4)
$$;

select create_queue('q', keep_done => '0'), enqueue('q', '"a"'), enqueue('q', '"b"', delay => '1 hour');
select is(pg_temp.change('suspend', dry => true), 'suspended, suspended', 'a dry run reports');
select is(pg_temp.change('cancel', dry => true), 'cancelled, cancelled', 'also for cancel');
select is(pg_temp.states(), 'a:ready b:scheduled', 'and changes nothing');
select is(pg_temp.change('suspend', '{"payload_has": "a"}'), 'suspended', 'suspend');
select is(pg_temp.change('promote'), 'promoted', 'promote selects only scheduled jobs');
select is(pg_temp.states(), 'a:suspended b:ready', 'each action changed one job');
select is(pg_temp.change('resume'), 'resumed', 'resume selects only suspended jobs');

-- Dead jobs.
select dead_letter(job_id, token) from claim('q', 'w', 2);
select is(pg_temp.change('redrive', dry => true), 'redriven, redriven', 'a dry redrive');
select is(pg_temp.change('discard', dry => true), 'discarded, discarded', 'a dry discard');
select is(pg_temp.states(), 'a:dead b:dead', 'the jobs stay dead');
select is(pg_temp.change('redrive', '{"payload_has": "a"}'), 'redriven', 'redrive');
select is(pg_temp.change('discard'), 'discarded', 'discard');
select is(pg_temp.states(), 'a:ready', 'only the redriven job remains');

-- Cursors.
select enqueue_many('q', '{1,2}');
select max(next_cursor) as next from change_jobs('cancel', '{"queue": "q"}', n => 2) \gset
select is(pg_temp.states(), '2:ready', 'a batch takes the first n jobs');
select enqueue('q', '"p"');
select is(array_agg(next_cursor), '{null}', 'the last batch has no cursor')
from change_jobs('cancel', '{"queue": "q"}', :'next', 2);
select is(pg_temp.states(), 'p:ready', 'a job enqueued after the first batch is not selected');

-- Trees.
select enqueue('q', '"orphan"', parent_id => pg_temp.id('p'));
select enqueue('q', '"child"', parent_id => pg_temp.id('p'));
select dead_letter(job_id, token) from claim('q', 'w');
select is(pg_temp.change('cancel', '{"payload_has": "p"}'), 'has children',
  'a child that does not match keeps its parent');
select is(pg_temp.change('cancel', '{"payload_has": "p"}', cascade => true),
  'cancelled, cancelled', 'cascade includes the child');
select create_queue('gone', keep_done => '0'), enqueue('gone', '"dropped"'), enqueue('q', '"last"');
select dead_letter(job_id, token) from unnest('{gone,q}'::text[]) n, claim(n, 'w');
select drop_queue('gone', force => true);
select is(pg_temp.change('redrive', '{"state": "dead"}'), 'parent ended, queue dropped, redriven',
  'jobs that cannot be redriven do not stop the batch');
select is(pg_temp.states(), 'orphan:dead dropped:dead last:ready', 'and they stay dead');

select matches(pg_temp.error_of(format('select change_jobs(%s)', arguments)),
  '^22023 ' || message, arguments)
from (values
  ($$ 'delete', '{"queue": "q"}' $$, '.*action'),
  ($$ 'cancel', '{}' $$, 'filter, payload_has and headers_has must not be empty'),
  ($$ 'cancel', '{"payload_has": {}}' $$, 'filter, payload_has and headers_has must not be empty'),
  ($$ 'discard', '{"state": "ready"}' $$, 'cannot discard jobs in state "ready"'),
  ($$ 'cancel', '{"queue": "q"}', dry_run => null $$, 'n, dry_run and cascade must not be null'),
  ($$ 'cancel', '{"queue": "q"}', n => 0 $$, 'n must be positive'),
  ($$ 'resume', '{"queue": "q"}', cascade => true $$, 'cascade requires'),
  ($$ 'cancel', '{"queue": "q"}', '7' $$, 'cursor is not valid')
) v (arguments, message);

select * from finish();
rollback;
