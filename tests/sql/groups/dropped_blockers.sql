-- The dead jobs that blocked the groups of a dropped queue follow their retention.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(6);

select create_queue(name, dead_group => 'block', keep_dead => '2 h')
from unnest('{q,kept}'::text[]) name;
select enqueue('q', '"short"', group_key => 'a', options => '{"keep_dead": "1 h"}'),
  enqueue('q', '"plain"', group_key => 'b'),
  enqueue('q', '"long"', group_key => 'c', options => '{"keep_dead": "3 h"}'),
  enqueue('kept', '"blocker"', group_key => 'a');
select dead_letter_job(job_id) from jobs;
select drop_queue('q', force => true);
select create_queue('q', dead_group => 'block');
select results_eq(
  'select queue from blocked_groups()', $$ values ('kept') $$, 'a dropped queue has no groups');

create function pg_temp.after(duration text) returns text language sql as $$
  select set_config('test.ahead', duration, true);
  select count(*) from sweep();
  select pg_temp.states();
$$;
select count(*) from sweep(1);
select is((select count(*) from dead_job where blocks), 3::bigint, 'a sweep unblocks up to n jobs');
select is(pg_temp.after('59 min'), 'short:dead plain:dead long:dead blocker:dead', 'all are kept');
select is(pg_temp.after('61 min'), 'plain:dead long:dead blocker:dead', 'a shorter own retention');
select is(pg_temp.after('121 min'), 'long:dead blocker:dead', 'the retention of the queue');
select is(pg_temp.after('181 min'), 'blocker:dead', 'a longer one; an existing group stays blocked');

select * from finish();
rollback;
