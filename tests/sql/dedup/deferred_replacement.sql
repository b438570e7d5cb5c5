-- After 100 replacements of a key by triggers, only the last call is applied, at commit.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(6);

create temp table source (n integer);
create function pg_temp.changed() returns trigger language plpgsql as $$
begin
  perform enqueue('q', to_jsonb(new.n::text), dedup_key => 'k', dedup_mode => 'replace');
  return null;
end
$$;
create trigger changed after insert on source for each row execute function pg_temp.changed();
create procedure pg_temp.run_commit_triggers() language sql as $$
  set constraints all immediate;
  set constraints all deferred;
$$;

select create_queue('q');
insert into source select generate_series(1, 110);
select is(pg_temp.states(), '101:ready', 'the first 100 replacements apply at once');
select pg_temp.id('101') as id \gset
call pg_temp.run_commit_triggers();
select is(pg_temp.states(), '110:ready', 'the last one applies at commit');
select is(pg_temp.id('110'), :id::bigint, 'the job keeps its id');
select is_empty('table replacement', 'no recorded call remains');

insert into source select generate_series(1, 110);
select enqueue('q', '"direct"', dedup_key => 'k', dedup_mode => 'replace');
call pg_temp.run_commit_triggers();
select is(pg_temp.states(), 'direct:ready', 'a deferred call does not overwrite a later one');

insert into source select generate_series(1, 110);
select drop_queue('q', force => true);
call pg_temp.run_commit_triggers();
select is_empty('table job', 'a deferred call adds no job to a dropped queue');

select * from finish();
rollback;
