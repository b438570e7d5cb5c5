-- get_started_at returns the time of the claim, whatever has happened to the lease since, or null.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(41);

create function pg_temp.second(n integer) returns void language sql as $$
  select pg_temp.at((now() + n * interval '1 s')::text)
$$;

-- Returns the start of each job in seconds, or a dash for null.
create function pg_temp.starts(payloads text) returns text language sql as $$
  select string_agg(
    coalesce(date_part('epoch', get_started_at(pg_temp.id(p)) - now())::text, '-'), ' ')
  from string_to_table(payloads, ' ') p
$$;

select create_queue(name, visibility_timeout => '30 s', keep_done => '1 day', max_attempts => 2)
from unnest('{q,custom,group,deadline,pop,old,source}'::text[]) name;

select enqueue('q', to_jsonb(p)) from unnest('{a,b,c,d}'::text[]) p;
select enqueue('q', '"e"', visibility_timeout => '50 s');
select is(pg_temp.starts('a'), '-', 'a new job has not started');
select alter_queue('q', visibility_timeout => '40 s'), pg_temp.second(10), pg_temp.take();
select pg_temp.second(15);
select is(pg_temp.starts('a e'), '10 10', 'running, with an old queue version or its own timeout');
select is_empty('table attempt_start', 'a plain claim stores nothing');
select pg_temp.settle('ack', 'a');
select is(pg_temp.starts('a'), '10', 'done');
select is_empty('table attempt_start', 'nor does its ack');
select pg_temp.settle('ack_and_keep', 'e', ', ''2 days''');
select is(pg_temp.starts('e'), '10', 'done with its own retention');
select pg_temp.settle('heartbeat', 'b c'), pg_temp.second(20);
select pg_temp.settle('heartbeat', 'b', ', ''5 min''');
select is(pg_temp.starts('b c'), '10 10', 'after heartbeats');
select cancel(pg_temp.id('d'));
select is(pg_temp.starts('d'), '10', 'cancelled while running');
select restore_job(pg_temp.id('d'));
select pg_temp.settle('retry', 'b', ', ''x'', ''1 s'''), pg_temp.settle('release', 'c', ', ''1 s''');
select is(pg_temp.starts('b c d'), '- - -', 'waiting after a retry, a release or a restore');
select pg_temp.second(25), pg_temp.take();
select is(pg_temp.starts('b c d'), '25 25 25', 'the next attempt has its own start');
select pg_temp.second(30), pg_temp.settle('retry', 'b'), pg_temp.settle('dead_letter', 'c');
select is(pg_temp.starts('b c'), '25 25', 'dead');
select pg_temp.settle('heartbeat', 'd'), pg_temp.settle('retry', 'd');
select dead_letter_job(pg_temp.id('d'));
select is(pg_temp.starts('d'), '-', 'dead while waiting');
select redrive(array[pg_temp.id('b')]);
select is(pg_temp.starts('b'), '-', 'redriven');
select pg_temp.second(40), pg_temp.take(), pg_temp.second(100), pg_temp.swept(), pg_temp.take();
select pg_temp.second(200), pg_temp.swept();
select is((state, pg_temp.starts('b'))::text, '(dead,100)', 'dead after its lease expired')
from get_job(pg_temp.id('b'));

select enqueue('custom', '"f"'), pg_temp.put_group('g', 'g', 'group');
select claim('custom', 'w', 1, '7 s'), claim_group('group', 'w', 1, '7 s'), pg_temp.second(205);
select is(pg_temp.starts('f g'), '- -', 'unknown after a claim with another timeout');
select is_empty(
  'select from attempt_start s join job j on j.id = s.job_id', 'which stores nothing for a job');
select pg_temp.settle('heartbeat', 'f', $$, '1 hour'$$), pg_temp.settle('ack', 'f g');
select is(pg_temp.starts('f g'), '- -', 'also after a heartbeat or an ack');
select enqueue('custom', '"n"');
select claim('custom', 'w', 1, '1 day');
select pg_temp.settle('ack', 'n');
select is(pg_temp.starts('n'), '205', 'known if that timeout is a day');
select enqueue('deadline', '"h"', options => '{"max_run_time": "5 s"}'), pg_temp.take('deadline');
select is(pg_temp.starts('h'), '205', 'max_run_time has shortened the lease');
select pg_temp.settle('ack', 'h'), enqueue('pop', '"i"');
select count(*) from pop('pop');
select is(pg_temp.starts('h i'), '205 -', 'done under max_run_time, and popped');

select create_queue('limit', max_running => 1, keep_done => '1 day', visibility_timeout => '30 s');
select enqueue('limit', '"j"'), pg_temp.take('limit'), enqueue('limit', '"k"');
select pg_temp.second(210), pg_temp.settle('heartbeat', 'j');
select pg_temp.second(250), pg_temp.skip_maintenance('limit');
select is(pg_temp.take('limit'), 'k', 'a claim under a limit revokes an expired lease');
select is(pg_temp.starts('j k'), '205 250', 'which keeps its start');
select pg_temp.settle('ack', 'k'), cancel(pg_temp.id('j'));

select enqueue('source', to_jsonb(p)) from unnest('{done,dead,running}'::text[]) p;
select enqueue('source', '"expired"', visibility_timeout => '1 s'), pg_temp.take('source');
select pg_temp.settle('ack', 'done'), pg_temp.settle('dead_letter', 'dead'), pg_temp.second(260);
select count(*) from import_jobs(array(
  select replace(line, '"source"', '"copy"') from export_jobs('{source}') line));
select is(count(*), 4::bigint, 'the import has every job') from all_jobs where queue = 'copy';
select is(pg_temp.starts('done dead running expired'), '250 - - -', 'and the start of a done one');
select is_empty($$ select from attempt_start where job_id = pg_temp.id('running') $$,
  'a released lease stores no start');

select pg_temp.second(400), enqueue('custom', '"o"'), pg_temp.take('custom');
select pg_temp.settle('ack', 'o');
select is(pg_temp.starts('o'), '400', 'a later plain claim in a queue that had other timeouts');

select pg_temp.second(30000), pg_temp.swept();
select is_empty('select from run_limit where token > 0', 'a sweep deletes the deadlines');
select is(pg_temp.starts('a c e f h n'), '10 25 10 - 205 205', 'and keeps the starts');

-- Runs a job every `seconds`, with a heartbeat, and never calls sweep.
create function pg_temp.consume(first integer, seconds integer, timeout interval) returns void
language plpgsql as $$
declare
  taken claimed_job;
begin
  for i in 0..39 loop
    perform pg_temp.second(first + i * seconds), enqueue('steady');
    select * into strict taken from claim('steady', 'w', 1, timeout);
    perform heartbeat(taken.job_id, taken.token), ack(taken.job_id, taken.token);
  end loop;
end $$;
select create_queue('steady', keep_done => '0'), nextval('job_id_seq') as first_id \gset
create temp view periods as
select c.* from custom_lease c join queue q on q.id = c.queue_id where q.name = 'steady';
select pg_temp.consume(30000, 30, '10 s');
select is(count(*), 1::bigint, 'a steady consumer has one period') from periods;
select ok(count(*) between 1 and 4, 'and heartbeats delete the starts of ended jobs')
from attempt_start where job_id > :first_id;
select pg_temp.consume(32000, 300, '10 s');
select ok(count(*) between 1 and 16, 'an occasional one has a limited number') from periods;
select is(min(ends_from), now() + '30010 s', 'which still cover the first lease') from periods;
select drop_queue('steady');
select is_empty(
  'select from custom_lease where queue_id not in (select id from queue where current)',
  'drop_queue deletes them');

select pg_temp.id('a') as a, pg_temp.second(90000) \gset
select is(get_started_at(:a), null, 'expired history');
select is(get_started_at(-1), null, 'an unknown job');
select throws_ok('select get_started_at(null)', '22023', 'job_id must not be null');

-- Each job has a stored start from its first attempt when it begins the second.
select create_queue('twice', keep_done => '0', max_running => 9, visibility_timeout => '30 s', retry_delay => '0');
select pg_temp.put_group('renewed revoked died', null, 'twice'), pg_temp.take('twice');
select pg_temp.settle(action, 'renewed revoked died') from unnest('{heartbeat,retry}'::text[]) action;
select pg_temp.second(90010), pg_temp.take('twice'), pg_temp.second(90020);
select pg_temp.settle('heartbeat', 'renewed', ', ''1 h'''), pg_temp.settle('dead_letter', 'died');
select pg_temp.second(90050), pg_temp.skip_maintenance('twice'), pg_temp.take('twice');
select is(pg_temp.starts('renewed revoked died'), '90010 90010 90010', 'the second attempt counts');
select pg_temp.second(90100), pg_temp.swept();
select is(array(select token from attempt_start where job_id = pg_temp.id(p)), '{2}',
  'a sweep deletes the start of the first: ' || p)
from unnest('{renewed,died}'::text[]) p;

select create_queue('kept', keep_done => '1 day', retry_delay => '0');
select enqueue('kept', '"kept"'), pg_temp.take('kept');
select pg_temp.settle(action, 'kept') from unnest('{heartbeat,retry}'::text[]) action;
select pg_temp.take('kept');
select pg_temp.settle(action, 'kept') from unnest('{heartbeat,ack}'::text[]) action;
select pg_temp.second(90200), pg_temp.swept();
select is(array(select token from attempt_start where job_id = pg_temp.id('kept')), '{2}',
  'also if the job is done');

select dead_letter_job(job_id) from enqueue('q', '"waited"');
select is_empty($$ select from attempt_start where job_id = pg_temp.id('waited') $$,
  'a job that dies without a lease stores no start');

select * from finish();
rollback;
