-- The external id of a job that on_dead has cancelled finds that job, also for a producer that
-- repeats its calls, and after a restore.
select pgq_sql.create_queue('etl');

create function submit() returns text language sql as $$
  select e.outcome || ' ' || l.outcome
  from pgq_sql.enqueue('etl', '"extract"', options => '{"external_id": "extract"}') e,
    pgq_sql.enqueue('etl', '"load"', depends_on => array[e.job_id],
      options => '{"external_id": "load"}') l
$$;

select submit();
select pgq_sql.dead_letter(job_id, token, 'the source is down') from pgq_sql.claim('etl', 'w');
select count(*) from pgq_sql.claim('etl', 'w');
select count(*) from pgq_sql.sweep();

do $$
declare
  found_job constant pgq_sql.all_jobs := pgq_sql.get_job_by_external_id('etl', 'load');
begin
  assert found_job.state = 'cancelled';
  assert submit() = 'existing existing';
  assert pgq_sql.restore_job(found_job.job_id) = 'suspended';
  assert (pgq_sql.enqueue('etl', options => '{"external_id": "load"}')).outcome = 'existing';
end $$;
