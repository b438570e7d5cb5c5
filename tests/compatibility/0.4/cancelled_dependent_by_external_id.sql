-- The external id of a job that on_dead has cancelled finds that job, also after a restore.
select pgq_sql.create_queue('etl');
select from pgq_sql.enqueue('etl', '"extract"') e,
  pgq_sql.enqueue('etl', '"load"', depends_on => array[e.job_id],
    options => '{"external_id": "load"}');
select pgq_sql.dead_letter(job_id, token, 'the source is down') from pgq_sql.claim('etl', 'w');
select count(*) from pgq_sql.claim('etl', 'w');
select count(*) from pgq_sql.sweep();

do $$
declare
  found_job constant pgq_sql.all_jobs := pgq_sql.get_job_by_external_id('etl', 'load');
begin
  assert found_job.state = 'cancelled';
  assert pgq_sql.restore_job(found_job.job_id) = 'suspended';
  assert (pgq_sql.enqueue('etl', options => '{"external_id": "load"}')).outcome = 'existing';
end $$;
