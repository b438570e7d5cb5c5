-- Per-job retention and get_result.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
select plan(38);

\set hour '{"keep_done": "1 hour"}'
create function pg_temp.kept(id bigint) returns interval language sql as $$
  select keep_done from jobs where job_id = id
$$;
create function pg_temp.result(id bigint) returns text language sql as $$
  select concat_ws(' ', state, kept, result, reason, error) from get_result(id)
$$;
select create_queue('q', keep_done => '0'), create_queue('daily', keep_done => '1 day'), create_queue('dlq', keep_done => '0');

select job_id as a from enqueue('q', options => :'hour') \gset
select is(pg_temp.result(:a), 'live t', 'a live job will be kept');
select dead_letter(job_id, token, 'bad') from claim('q', 'w');
select is(pg_temp.result(:a), 'dead t failed bad', 'a dead job has its error');
select from redrive(dead_ids => array[:a]);
select ack(job_id, token, '7') from claim('q', 'w');
select is(pg_temp.result(:a), 'done t 7', 'retention survives a redrive');
select job_id as n from enqueue('q', options => :'hour') \gset
select ack(job_id, token) from claim('q', 'w');
select is(pg_temp.result(:n), 'done f', 'an ack without a result');
select job_id as n from enqueue('q', options => :'hour') \gset
select ack(job_id, token, 'null') from claim('q', 'w');
select is(pg_temp.result(:n), 'done t null', 'JSON null is a result');
select is(pg_temp.result(job_id), 'live f', 'zero overrides the queue')
from enqueue('daily', options => '{"keep_done": "0"}');
select is(pg_temp.kept(job_id), '1 day', 'null uses the queue')
from enqueue('daily', options => '{"keep_done": null}');

select from enqueue('q', group_key => 'g', options => :'hour');
select from enqueue_many('q', '{1}', options => :'hour');
select from enqueue_many('q', '{1}', dedup_keys => '{a}', options => :'hour');
select from enqueue_many('q', '{1}', dedup_keys => '{b}', dedup_mode => 'replace', options => :'hour');
select from enqueue_tree(jsonb_build_object('queue', 'q', 'options', :'hour'::jsonb));
select subscribe('t', 'q'), publish('t', options => :'hour'), publish('t', dedup_key => 'c', options => :'hour');
select is(count(*), 7::bigint, 'every way to enqueue') from jobs where keep_done = '1 hour';

select is(pg_temp.kept(job_id), '1 hour', 'a replacement keeps the retention')
from enqueue('q', dedup_key => 'a', dedup_mode => 'replace');
select is(pg_temp.kept(job_id), '2 hours', 'or extends it')
from enqueue('q', dedup_key => 'a', dedup_mode => 'replace', options => '{"keep_done": "2h"}');
select from enqueue('daily', dedup_key => 'a');
select is(pg_temp.kept(job_id), '1 hour', 'the queue''s retention is only a default')
from enqueue('daily', dedup_key => 'a', dedup_mode => 'replace', options => :'hour');

create temp table changed (n integer);
create function pg_temp.changed() returns trigger language plpgsql as $$
begin
  perform enqueue('daily', to_jsonb(new.n), dedup_key => 'row', dedup_mode => 'replace',
    options => jsonb_build_object('keep_done', case new.n when 105 then '2h' else '1h' end));
  return null;
end $$;
create trigger changed after insert on changed for each row execute function pg_temp.changed();
insert into changed select generate_series(1, 110);
set constraints all immediate;
select is(payload::text || ' ' || keep_done, '110 02:00:00', 'deferred replacements')
from jobs where dedup_key = 'row';

select create_queue('f', keep_done => '0', dead_letter_queue => 'dlq');
select job_id as b from enqueue('f', expires_in => '1 s', options => :'hour') \gset
select set_config('test.ahead', '2 hours', true);
select from sweep();
select is(pg_temp.result(:a), null, 'the result expires');
select is(pg_temp.result(:b), 'dead t expired', 'a dead letter of a job that never ran');
select is(letter_id, (select job_id from jobs where queue = 'dlq'), 'is found') from get_result(:b);
select job_id as c from redrive_queue('dlq') \gset
select is(pg_temp.kept(:c), '1 hour', 'retention survives a dead-letter queue');
select dead_letter(job_id, token, 'bad') from claim('f', 'w');
select is(pg_temp.result(:c), 'dead t failed bad', 'a dead letter of a failed job');
select from pop('dlq');
select is(pg_temp.result(:c), 'dead t bad', 'a dead letter that was just consumed');

select create_queue('s', keep_done => '0'), schedule('s', 's', every => '1 hour');
select ok(schedule('s', 's', every => '1 hour', options => :'hour'), 'options change a schedule');
select ok(not schedule('s', 's', every => '1 hour', options => :'hour'), 'unless they are the same');
select set_config('test.ahead', '4 hours', true);
select from sweep();
select is(keep_done, '1 hour', 'a tick has the options') from jobs where queue = 's';
select unschedule('s');
select is_empty('table schedule_option', 'unschedule deletes them');

select throws_ok(format('select %s, options => %L)', call, options), code, null, call || options)
from unnest(array[$$enqueue('q'$$, $$enqueue_many('q', '{}'$$, $$publish('none'$$]) call, (values
  ('{"keep_done": 5}', '22023'), ('{"keep_done": "soon"}', '22023'), ('{"keep_done": "-1s"}', '22023'),
  ('["keep_done"]', '22023'), ('{"keep_done": "1s", "x": 1}', 'JQ005')) v (options, code);
select throws_ok('select get_result(null)', '22023');

select * from finish();
rollback;
