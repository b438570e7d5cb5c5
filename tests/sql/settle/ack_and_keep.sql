-- An ack can choose whether the job is kept.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(13);

select create_queue('q', keep_done => '0'), create_queue('kept', keep_done => '1 day');
select enqueue('q', '"a"'), pg_temp.take();
select is(ack_and_keep(id, token + 1, '1 hour'), 'lost', 'a stale token is rejected') from job;
select is(keep_done, null, 'and changes nothing') from job;
select is_empty('table attempt_start', 'nor does it store a start');
select throws_ok($$select ack_and_keep(id, token, '-1 s') from job$$, '22023', null,
  'a negative duration is rejected');
select is(ack_and_keep(id, token, '1 hour', '7'), 'acked', 'the job is acked') from job;
select is((keep_until - done_at, result)::text, '(01:00:00,7)', 'and kept') from done_job;

select enqueue('kept', to_jsonb(p)) from unnest('{b,c,d}'::text[]) p;
select count(*)
from (select array_agg(job_id) ids, array_agg(token) tokens from claim('kept', 'w', 3)) c,
  settle_and_claim('{}', 'w', 0, ids, tokens, '{ack,ack,release}', keep_dones => '{0,null,0}');
select is(pg_temp.states(), 'a:done c:done d:ready', 'zero deletes, and null uses the setting');
select is(keep_done, '1 day', 'other actions ignore the duration') from job;
select throws_ok($$select settle_and_claim('{}', 'w', 0, '{1}', '{1}', keep_dones => '{0,0}')$$,
  '22023', null, 'the arrays must have one length');

select create_queue('expired', keep_done => '0'), enqueue('expired', '"e"'), pg_temp.take('expired');
select pg_temp.at(lease_until::text) from job where payload = '"e"';
select is(ack_and_keep(id, token, '1 hour'), 'lost', 'an expired lease is rejected')
from job where payload = '"e"';
select is(keep_done, null, 'and keeps its retention') from job where payload = '"e"';
select is_empty($$ select from attempt_start where job_id = pg_temp.id('e') $$, 'and stores no start');

-- The ack may follow the change of keep_done by up to an hour, even if the lease was shorter.
create function pg_temp.delay() returns trigger language plpgsql as $$
begin
  perform set_config('test.ahead', (_now() - now() + '00:59:59.999999')::text, true);
  return null;
end
$$;
create trigger delay after update of keep_done on job execute function pg_temp.delay();
select create_queue('late', keep_done => '0'), enqueue('late');
select is(ack_and_keep(job_id, token, '0'), 'acked', 'a call that changes the retention also acks')
from claim('late', 'w');

select * from finish();
rollback;
