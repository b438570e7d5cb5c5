-- What happens if a cancelled job cannot return, because its history or its dedup key is gone.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/clock.sql
select plan(7);
select create_queue('q', keep_done => '1 day');

create function pg_temp.state(id bigint) returns text language sql as $$
  select j.state from get_job(id) j
$$;

select job_id as parent from enqueue('q') \gset
select enqueue('q', parent_id => :parent, options => '{"keep_done": "0"}');
select cancel_tree(:parent);
select is(restore_job(:parent), 'suspended', 'a parent does not run without a child that is gone');

select job_id as parent from enqueue('q') \gset
select job_id as child from enqueue('q', parent_id => :parent, dedup_key => 'child') \gset
select cancel_tree(:parent);
select enqueue('q', dedup_key => 'child');
select is(restore_job(:parent), 'suspended', 'nor without a child whose key another job holds');
select is(pg_temp.state(:child), 'cancelled', 'that child stays cancelled');

-- Two jobs with one key are each cancelled by the death of their prerequisite.
select job_id as first from enqueue('q') \gset
select job_id as older from enqueue('q', depends_on => array[:first], dedup_key => 'k') \gset
select dead_letter_job(:first);
select claim('q', 'w', 10);
select is(pg_temp.state(:older), 'cancelled', 'the older one gives up the key');
select job_id as second from enqueue('q') \gset
select job_id as newer from enqueue('q', depends_on => array[:second], dedup_key => 'k') \gset
select dead_letter_job(:second);
select claim('q', 'w', 10);
select redrive(array[:first]);
select is(pg_temp.state(:older), 'waiting', 'the older one returns while the key is free');
select redrive(array[:second]);
select is(pg_temp.state(:newer), 'waiting', 'the newer one then takes the key');
select is(pg_temp.state(:older), 'cancelled', 'and cancels the older one');

select * from finish();
rollback;
