-- set_shard and set_storage. Real crashes are in tests/python/faults/test_unlogged.py.
begin;
set local search_path = pgq_sql, tap, public;
select plan(25);

create function pg_temp.findings() returns text language sql as
  $$ select string_agg(finding, ', ') from pgq_sql._storage_findings() $$;

select is(shard_number(), 0, 'an installation begins as shard 0');
select throws_ok(format('select set_shard(%L)', n), '22023', null, 'invalid shard number')
from unnest('{-1,128,null}'::integer[]) n;
select throws_ok(format('select set_storage(%L)', s), '22023', null, 'invalid storage')
from unnest('{temporary,null}'::text[]) s;

select create_queue('q', keep_done => '1 day'), enqueue('q');
select lives_ok('select set_shard(0)', 'existing jobs are in shard 0');
select throws_ok('select set_shard(1)', 'JQ004', null, 'a live job prevents a new number');
select throws_ok($$ select set_storage('unlogged') $$, 'JQ004', null, 'and unlogged storage');
select dead_letter(job_id, token) from claim('q', 'w');
select throws_ok('select set_shard(1)', 'JQ004', null, 'so does a dead job');
select redrive(array(select id from dead_job));
select ack(job_id, token) from claim('q', 'w');
select throws_ok('select set_shard(1)', 'JQ004', null, 'and a retained job');
delete from done_job;

alter table job set unlogged;
select is((select string_agg(finding, ', ') from doctor() where finding ~ 'storage|ids'),
  'mixed storage', 'doctor reports a table that was changed directly');
select set_storage('logged');
select is(pg_temp.findings(), null, 'set_storage repairs it');

alter sequence lost_ids set unlogged;
select _finish_release();
select is(relpersistence, 'p', 'a release does not make logged jobs unlogged')
from pg_class where oid = 'job'::regclass;
alter sequence lost_ids set logged;

select set_shard(127), set_storage('unlogged');
alter table suspect set logged;
select _finish_release();
select is(pg_temp.findings(), 'unlogged storage', 'a release makes its new tables unlogged');
select is(job_id, 127::bigint << 46, 'the first id of the shard') from enqueue('q');
select set_shard(127), set_storage('unlogged');
select is(job_id, (127::bigint << 46) + 1, 'repeated calls change nothing') from enqueue('q');
select throws_like('select set_shard(0)', '%is shard 127%', 'the number is set once');

select schedule('s', 'q', '@yearly');
update schedule set last_job_id = 127::bigint << 46;
select count(*) from sweep();
select isnt(last_job_id, null, 'a sweep keeps the last job of a schedule') from schedule;
select setval('lost_ids', 0, false);
select set_storage('logged');
select is(last_job_id, null, 'a change to logged first handles a crash') from schedule;
select ok(job_id > (127::bigint << 46) + 1000000, 'and skips ids') from enqueue('q');

select setval('job_id_seq', (1::bigint << 53) - 2);
select is(pg_temp.findings(), 'few job ids left', 'doctor warns before the range ends');
select is(job_id, (1::bigint << 53) - 1, 'the last id is below 2^53') from enqueue('q');
select throws_ok($$ select enqueue('q') $$, '2200H', null, 'ids do not leave the range');
select raise_epoch();
select is(ack(job_id, token), 'acked', 'jobs still run after a failover') from claim('q', 'w');

select * from finish();
rollback;
