-- The views report when things happened, also where the engine changes a job's row for other reasons.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(19);

create function pg_temp.second(n integer) returns void language sql as $$
  select pg_temp.at((now() + n * interval '1 s')::text)
$$;

-- A claim reuses the capacity of an expired lease before any sweep has recovered the job.
select create_queue('q', max_running => 1, visibility_timeout => '30 s');
select enqueue('q', '"a"'), pg_temp.second(100), pg_temp.take(), enqueue('q', '"b"');
select pg_temp.second(140), pg_temp.skip_maintenance('q');
select is(pg_temp.take(), 'b', 'an expired lease frees its capacity');
select is(lease_until - now(), '130 s', 'the job keeps the end of its lease')
from jobs where payload = '"a"';
select is(oldest_ready, '10 s', 'it has been ready since then') from queue_stats('q');
select pg_temp.second(150), pg_temp.swept();
select is(failed_at - now(), '130 s', 'its attempt failed then') from job_errors;

-- Release 0002 overwrites the end of such a lease.
select pg_temp.second(180);
update job set lease_until = enqueued_at where payload = '"b"';
select pg_temp.swept();
select is(failed_at - now(), '180 s', 'a failure at an unknown time is dated by its recovery')
from job_errors where job_id = pg_temp.id('b');

select create_queue('old', options => '{"max_run_time": "10 s"}');
select enqueue('old', '"c"'), pg_temp.take('old'), pg_temp.second(200);
update job set lease_until = enqueued_at where payload = '"c"';
select pg_temp.swept();
select is(last_error, 'max_run_time of 10 s exceeded', 'and is compared with the deadline then')
from jobs where payload = '"c"';

-- The clock of the server that exported a job can be ahead.
select create_queue('imported', max_running => 1);
select enqueue('imported', '"d"'), enqueue('imported', '"e"');
update job set enqueued_at = _now() + '1 day' where payload = '"d"';
select is(pg_temp.take('imported'), 'd', 'a job that was enqueued in the future is claimed');
select is(pg_temp.take('imported'), '', 'and counts as running');

-- A retried job keeps its position in its group, which is not the time of its attempt.
select create_queue('g', keep_done => '1 day');
select pg_temp.put_group('f', 'k', 'g'), pg_temp.take('g');
select pg_temp.settle('retry', 'f', $$, delay => '100 s'$$), pg_temp.second(400);
select is(run_at - now(), '300 s', 'a retry in a group is due after its delay') from claim('g', 'w');
select pg_temp.settle('ack', 'f');
select is(run_at - now(), '300 s', 'the history has the same time') from done_jobs;

-- The clock is set back after a claim has reused the capacity of an expired lease.
select create_queue('back', max_running => 1, options => '{"max_run_time": "10 s"}');
select enqueue('back', '"g"'), enqueue('back', '"h"');
create temp table first_lease as select * from claim('back', 'w');
select pg_temp.second(420), pg_temp.skip_maintenance('back');
select is(pg_temp.take('back'), 'h', 'the next job starts');
select pg_temp.second(405);
select is(h.outcome, 'lost', 'the first lease cannot be renewed')
from first_lease l, heartbeat(l.job_id, l.token) h;
select pg_temp.second(425), pg_temp.swept();
select is(failed_at - now(), '410 s', 'it has ended at its deadline')
from job_errors where job_id = pg_temp.id('g');
select is(last_error, 'max_run_time of 10 s exceeded', 'which is the reason for its failure')
from jobs where payload = '"g"';

-- A claim reuses the capacity of a job with its own max_run_time, and finds no other job.
select create_queue('own', max_running => 1);
select enqueue('own', '"i"', options => '{"max_run_time": "10 s"}'), pg_temp.take('own');
select pg_temp.second(440), pg_temp.skip_maintenance('own');
select pg_temp.take('own') from generate_series(1, 3);
select is(token, 2::bigint, 'repeated claims revoke the lease once') from job where payload = '"i"';
select pg_temp.swept();
select is(last_error, 'max_run_time of 10 s exceeded', 'the attempt keeps its deadline')
from jobs where payload = '"i"';

-- The history shows when a job was due, and not when it was unparked or suspended.
select create_queue('history', keep_done => '1 day');
select pg_temp.put_group('j parked', 'k', 'history'), pg_temp.take('history'), pg_temp.take('history');
select pg_temp.second(450), pg_temp.settle('ack', 'j');
select pg_temp.take('history'), pg_temp.settle('ack', 'parked');
select is(run_at - now(), '440 s', 'a job that waited for its group')
from done_jobs where payload = '"parked"';
select pg_temp.put_group('plain', null, 'history'), pg_temp.put_group('grouped', 'k', 'history');
select pg_temp.take('history'), pg_temp.settle('retry', 'plain grouped', $$, delay => '0'$$)
from generate_series(1, 2);
select suspend(job_id), cancel(job_id) from jobs where queue = 'history';
select is(run_at - now(), '450 s', 'a suspended retry: ' || payload::text)
from done_jobs where payload in ('"plain"', '"grouped"');

select * from finish();
rollback;
