-- max_crashes dead-letters the job that kills its workers, and no job that ran beside it.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
\ir ../support/no_catalog_checks.sql
select plan(61);
select setseed(0);

create function pg_temp.pass(duration interval) returns void language sql as $$
  select set_config('test.ahead', (_now() - now() + duration)::text, true)
$$;

create function pg_temp.crash(queue text, times integer) returns void language plpgsql as $$
begin
  for i in 1..times loop
    perform pg_temp.take(queue), pg_temp.pass('10 min');
    perform sweep_queue(queue);
  end loop;
end
$$;

-- Lists the jobs of a queue as payload:state:attempt.
create function pg_temp.listed(name text) returns text language sql as $$
  select string_agg(concat_ws(':', payload #>> '{}', state, attempt), ' ' order by job_id)
  from all_jobs where queue = name
$$;

-- Runs 12 jobs with a consumer that crashes whenever it holds the third. Returns what is left.
create function pg_temp.consume(name text, groups integer, together boolean default false)
returns text language plpgsql as $$
declare
  held text;
begin
  perform enqueue(name, to_jsonb(name || i), group_key => (i % groups)::text)
  from generate_series(1, 12) i;
  for i in 1..100 loop
    held := case when together then pg_temp.take_group(name, 20) else pg_temp.take(name, 20) end;
    if held !~ (name || '3') then
      perform pg_temp.settle('ack', held);
    end if;
    perform pg_temp.pass('10 min');
    perform sweep_queue(name);
    exit when not exists (select from jobs where queue = name);
  end loop;
  return pg_temp.listed(name);
end
$$;

select throws_ok(
  format($$ select create_queue('q', keep_done => '0', options => '{"max_crashes": %s}') $$, v), '22023',
  format('max_crashes is %s but must be an integer from 4 to 1000000, or unlimited()', v))
from unnest(array['3', '4.5', '"5"', '1000001']) v;

select create_queue(name, keep_done => '0', max_attempts => 42, options => '{"max_crashes": 4}')
from unnest('{plain,ordered,batch,limited,q,failing,slow,routed,keyed}'::text[]) name;
select alter_queue('limited', max_running => 8);
select is(pg_temp.consume('plain', null), 'plain3:dead:4', 'the other jobs of a claim survive');
select is(pg_temp.consume('limited', null), 'limited3:dead:4', 'also under a limit');
select is(pg_temp.consume('ordered', 6), 'ordered3:dead:4', 'also in ordered groups');
select is(pg_temp.consume('batch', 1, true), 'batch3:dead:4', 'also in a batch of one group');

-- A healthy job that has shared three crashes meets a second job that kills its workers.
select create_queue('two', keep_done => '0', max_attempts => 42, options => '{"max_crashes": 6}');
select enqueue('two', '"healthy"'), pg_temp.crash('two', 3);
select enqueue('two', '"second"'), pg_temp.crash('two', 2);
select is(pg_temp.take('two'), 'healthy', 'with a limit of 6, it survives and then runs alone');
select drop_queue('two', force => true);

select create_queue('hooks', keep_done => '0'), enqueue('q', '"a"', options => '{"on_failure": {"queue": "hooks"}}');
select pg_temp.crash('q', 2);
select is_empty('select * from crashing_jobs()', 'two crashes are not reported');
select pg_temp.crash('q', 1);
select results_eq('select * from crashing_jobs()',
  $$ values ('q', null::text, pg_temp.id('a'), 3) $$, 'the third is');
select pg_temp.pass('61 min');
select is_empty('select * from crashing_jobs()', 'an idle job is reported for an hour');
select pg_temp.take('q');
select is((select crashes from crashing_jobs()), 3, 'and again while it runs');
select pg_temp.pass('10 min');
select is_empty($$ select from find_jobs('{"state": "retrying"}') $$,
  'a job that the next sweep dead-letters is not retrying');
select sweep_queue('q');
select results_eq($$ select reason, last_error from all_jobs where queue = 'q' $$,
  $$ values ('max crashes reached', 'max_crashes reached: the job crashed 4 times in a row') $$,
  'the error names the option');
select is((select count(*) from jobs where queue = 'hooks'), 1::bigint, 'on_failure runs');
select is((select count(*) from job_errors where job_id = pg_temp.id('a')), 4::bigint,
  'the history has each crash once');
select is_empty('select * from crashing_jobs()', 'a dead job is not reported');
select change_jobs('redrive', '{"queue": "q"}');
select pg_temp.crash('q', 3);
select is(pg_temp.listed('q'), 'a:ready:3', 'a redrive restarts the count');
select restart_attempts(job_id, token) from claim('q', 'w');
select pg_temp.crash('q', 3);
select is(pg_temp.listed('q'), 'a:ready:3', 'so does restart_attempts');
select alter_queue('q', options => jsonb_build_object('max_crashes', unlimited()));
select pg_temp.crash('q', 4);
select is(pg_temp.listed('q'), 'a:ready:7', 'unlimited() removes the limit');
select alter_queue('q', options => '{"max_crashes": 5.0}'), pg_temp.crash('q', 1);
select is(pg_temp.listed('q'), 'a:dead:8', 'a new limit applies at the next crash');

select enqueue('failing', '"b"'), pg_temp.crash('failing', 3), pg_temp.take('failing');
select pg_temp.settle('retry', 'b', $$, delay => '0', error => 'lease expired'$$);
select is_empty('select * from crashing_jobs()', 'a reported failure ends the report');
select pg_temp.crash('failing', 3);
select is(pg_temp.listed('failing'), 'b:ready:7', 'and restarts the count, whatever its text');
select pg_temp.crash('failing', 1);
select is(pg_temp.listed('failing'), 'b:dead:8', 'four further crashes reach the limit');

select enqueue('slow', '"c"', retry_delay => '0'), pg_temp.crash('slow', 3);
select alter_queue('slow', options => '{"max_run_time": "1 s"}'), pg_temp.crash('slow', 1);
select is(pg_temp.listed('slow'), 'c:ready:4', 'a lease that ends at max_run_time is no crash');
select alter_queue('slow', options => '{"max_run_time": "5 min"}'), pg_temp.crash('slow', 3);
select is(pg_temp.listed('slow'), 'c:ready:7', 'it restarts the count');
select pg_temp.crash('slow', 1);
select is(pg_temp.listed('slow'), 'c:dead:8', 'a lease that ends earlier is a crash');

select create_queue('letters', keep_done => '0'), alter_queue('routed', dead_letter_queue => 'letters');
select enqueue('routed', '"d"'), pg_temp.crash('routed', 4);
select matches((select payload::text from jobs where queue = 'letters'), 'max_crashes reached',
  'the dead letter has the error');
select change_jobs('replay', '{"queue": "letters"}');
select pg_temp.crash('routed', 3);
select is(pg_temp.listed('routed'), 'd:ready:3', 'its replay has a new count');

select enqueue('keyed', '"e"', dedup_key => 'k'), pg_temp.crash('keyed', 3), pg_temp.take('keyed');
select is((select outcome from enqueue('keyed', '"f"', dedup_key => 'k')), 'existing',
  'a job holds its key during its last lease');
select pg_temp.pass('10 min');
select isnt((select job_id from enqueue('keyed', '"f"', dedup_key => 'k')), pg_temp.id('e'),
  'a job that the next sweep dead-letters absorbs no enqueue');

select create_queue(name, keep_done => '0', max_attempts => 42, options => '{"max_crashes": 4}')
from unnest('{lasting,pair}'::text[]) name;
select enqueue('lasting', '"g"'), pg_temp.crash('lasting', 3);
select pg_temp.take('lasting'), pg_temp.settle('release', 'g'), pg_temp.crash('lasting', 3);
select is(pg_temp.listed('lasting'), 'g:ready:6', 'a release restarts the count');
select wait_for(job_id, token, 'paid', timeout => '1 min') from claim('lasting', 'w');
select pg_temp.pass('2 min'), pg_temp.crash('lasting', 3);
select is(pg_temp.listed('lasting'), 'g:ready:9', 'so does a wait');

select enqueue('pair', to_jsonb('p' || i)) from generate_series(1, 3) i;
select pg_temp.crash('pair', 6);
select is(pg_temp.listed('pair'), 'p1:dead:4 p2:dead:4 p3:dead:4',
  'a claim that postpones a suspect keeps its count');

-- A claim under a limit gives a new token to an expired lease that no sweep has recovered yet.
select enqueue('limited', '"h"'), pg_temp.crash('limited', 3);
select pg_temp.take('limited'), pg_temp.pass('10 min');
select _lock_limit_usage(_find_queue('limited'));
select is((select token from job where id = pg_temp.id('h')), 5::bigint, 'the lease is revoked');
select sweep_queue('limited');
select is(pg_temp.listed('limited'), 'limited3:dead:4 h:dead:4', 'and keeps its count');

-- The default.
create function pg_temp.limit_of(name text) returns integer language sql as $$
  select value::integer from queue_options o where o.queue = $1 and o.name = 'max_crashes'
$$;
select create_queue('usual', max_attempts => 42), enqueue('usual', '"u"');
select pg_temp.crash('usual', 9);
select is(pg_temp.listed('usual'), 'u:dead:6', 'the default is 6');
select is(alter_queue('usual', reset => '{max_crashes}'), false, 'a reset then changes nothing');
select create_queue('null', options => '{"max_crashes": null}');
select create_queue('none', options => null);
select is(array[pg_temp.limit_of('null'), pg_temp.limit_of('none')], '{6,6}', 'null means 6');
select create_queue('free', options => jsonb_build_object('max_crashes', unlimited()));
select alter_queue('free', max_attempts => 9, options => '{"max_backlog": 1}');
select is(pg_temp.limit_of('free'), null, 'other changes leave a queue without a limit');
select alter_queue('free', reset => '{max_crashes}');
select is(pg_temp.limit_of('free'), 6, 'a reset restores the default');
select alter_queue('free', reset => '{max_crashes}', options => '{"max_crashes": 9}');
select is(pg_temp.limit_of('free'), 9, 'unless the call has a value');
select alter_queue('free', options => '{"max_crashes": null}');
select is(pg_temp.limit_of('free'), 6, 'a null restores it too');

select create_queue('outbox'), enqueue_outbox('outbox', 'remote', '"o"');
select pg_temp.crash('outbox', 9);
select matches(pg_temp.listed('outbox'), ':ready:9$', 'an outbox job is exempt');
select matches(hint, 'unless it is an outbox', 'and doctor promises no death')
from doctor() where finding = 'job keeps crashing' and subject = 'queue "outbox"';

-- Claims a queue's job for each action, and returns the outcomes of these.
create function pg_temp.report(name text, variadic actions text[]) returns text
language plpgsql as $$
declare
  action text;
  outcomes text[];
begin
  foreach action in array actions loop
    perform pg_temp.pass('10 min');
    outcomes := outcomes || array(
      select s.outcome
      from claim(name, 'w') c, settle_and_claim('{}', 'w', 0, array[c.job_id], array[c.token],
        array[action], errors => '{killed}', error_details => array['{"signal": 9}'::jsonb]) s);
  end loop;
  return array_to_string(outcomes, ' ');
end
$$;
select create_queue('child', max_attempts => 42, options => '{"max_crashes": 4}');
select enqueue('child', '"k"');
select is(pg_temp.report('child', 'crash', 'crash', 'crash'), 'retried retried retried',
  'the action crash is a retry');
select is(pg_temp.listed('child'), 'k:scheduled:3', 'with a backoff');
select is((select crashes from crashing_jobs() where queue = 'child'), 3, 'that is counted');
select is_empty($$ select from suspect where job_id = pg_temp.id('k') $$, 'and makes no suspect');
select is(pg_temp.report('child', 'retry', 'crash', 'crash', 'crash', 'crash'),
  'retried retried retried retried dead', 'a failure restarts the count, and the limit applies');
select is((select last_error from all_jobs where queue = 'child'),
  E'max_crashes reached: the job crashed 4 times in a row\nkilled', 'the error has both causes');
select results_eq($$ select count(*), count(details), min(error), max(error) from job_errors
  where job_id = pg_temp.id('k') $$, $$ values (8::bigint, 8::bigint, 'killed', 'killed') $$,
  'the history has each attempt once');

select redrive(array[pg_temp.id('k')]);
select pg_temp.crash('child', 1), pg_temp.report('child', 'crash', 'crash'), pg_temp.pass('10 min');
select is(array(
    select s.outcome
    from claim('child', 'w') j, settle_and_claim('{}', 'w', 0, array_fill(j.job_id, '{3}'),
      array[j.token - 1, j.token, j.token], '{crash,crash,crash}', resent => '{f,f,t}') s),
  '{gone,dead,dead}', 'both kinds of crash add up; stale and resent items are as for a retry');

select enqueue('child', '"last"', max_attempts => 2);
select is(pg_temp.report('child', 'crash', 'crash'), 'retried dead', 'max_attempts still applies');
select is((select last_error from all_jobs where job_id = pg_temp.id('last')), 'killed',
  'with the error of the attempt');
select enqueue('child', '"near"', options => '{"max_run_time": "1 s"}');
select is(pg_temp.report('child', 'crash', 'crash', 'crash', 'crash'),
  'retried retried retried dead', 'a crash counts in a lease that ends at max_run_time');

select enqueue('child', '"old"', dedup_key => 'k', dedup_mode => 'replace');
select pg_temp.report('child', 'crash', 'crash', 'crash'), pg_temp.pass('10 min');
select job_id as old, token from claim('child', 'w') \gset
select enqueue('child', '"new"', dedup_key => 'k', dedup_mode => 'replace');
select is(
  (select outcome from settle_and_claim('{}', 'w', 0, array[:old::bigint],
    array[:token::bigint], '{crash}')),
  'cancelled', 'a job that has a successor is cancelled at the limit');
select is((select payload from pop('child')), '"new"', 'and its successor runs');

select count(*) from sweep();
select results_eq($$ select crashes from crash_count where job_id = pg_temp.id('g') $$, array[3],
  'a sweep keeps only the latest count of a job');
select is_empty('select job_id from crash_count except select id from job',
  'and none of an ended job');

select * from finish();
rollback;
