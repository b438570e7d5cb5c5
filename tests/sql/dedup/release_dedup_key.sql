-- release_dedup_key.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
\ir ../support/helpers.sql
select plan(8);
select create_queue('q');
select enqueue('q', '"a"', dedup_key => 'k');
select is(release_dedup_key('q', 'k'), true, 'the key of a live job is released');
select is(release_dedup_key('q', 'k'), false, 'a free key is not held');
select enqueue('q', '"b"', dedup_key => 'k', dedup_for => '1 h');
select is(pg_temp.take(), 'a b', 'both jobs run');
select cancel(pg_temp.id('a')), pg_temp.settle('ack', 'b');
select is(
  release_dedup_key('q', 'k'),
  true, 'the new window outlives both jobs until it is released');
select is((select outcome from enqueue('q', dedup_key => 'k')), 'inserted', 'the window has ended');
select purge_queue('q');

-- Deferred replacements.
create temp table event (n integer);
create function pg_temp.on_event() returns trigger language plpgsql as $$
  begin
    perform enqueue('q', to_jsonb(new.n), dedup_key => 'r', dedup_mode => 'replace');
    perform release_dedup_key('q', 'r') where new.n = 110;
    return null;
  end $$;
create trigger on_event after insert on event for each row execute function pg_temp.on_event();
insert into event select generate_series(1, 111);
select is(pg_temp.take(), '110 111', 'a release separates earlier replacements from later ones');

select throws_ok($$ select release_dedup_key('q', null) $$, '22023', null, 'null is rejected');
select throws_ok(
  $$ select release_dedup_key('missing', 'k') $$,
  'JQ001', null, 'the queue must exist');

select * from finish();
rollback;
