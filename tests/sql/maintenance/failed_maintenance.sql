-- A claim succeeds, and recovers expired leases, although another maintenance task fails.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(4);

create function pg_temp.refuse() returns trigger language plpgsql as $$
begin
  raise exception 'deletion refused';
end
$$;

select create_queue('q', keep_done => '0', visibility_timeout => '1 min', keep_dead => '1 min');
select enqueue('q', '"old"'), enqueue('q', '"abandoned"');
select pg_temp.take();
select pg_temp.settle('dead_letter', 'old');
select set_config('test.ahead', '2 s', true);
select pg_temp.take();
create trigger refuse before delete on dead_job for each row execute function pg_temp.refuse();

select set_config('test.ahead', '1 hour', true);
select enqueue('q', '"new"');
select set_eq($$ select payload #>> '{}' from claim('q', 'w', 10) $$, array['abandoned', 'new'],
  'the claim returns the new job and the one whose lease has expired');
select is(pg_temp.states(), 'old:dead abandoned:running new:running', 'the purge has failed');

drop trigger refuse on dead_job;
select pg_temp.settle('ack', 'abandoned new');
select set_config('test.ahead', '1 hour 0.5 s', true);
select pg_temp.take();
select is(pg_temp.states(), 'old:dead', 'claims do not repeat the failed work at once');
select set_config('test.ahead', '1 hour 2 s', true);
select pg_temp.take();
select is(pg_temp.states(), '', 'a later claim completes it');

select * from finish();
rollback;
