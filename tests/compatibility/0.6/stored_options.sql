-- The options of a job and of a schedule can be read, and so can a dead job's follow-up job.
select pgq_sql.create_queue('orders'), pgq_sql.create_queue('refunds');

do $$
declare
  options constant jsonb := '{"max_run_time": "5 min", "on_failure": {"queue": "refunds"}}';
  job record;
  stored jsonb;
begin
  perform pgq_sql.enqueue('orders', options => options);
  select * into strict job from pgq_sql.claim('orders', 'w');
  stored := pgq_sql.get_job_options(job.job_id);
  assert (stored ->> 'max_run_time')::interval = '5 min';
  assert stored #>> '{on_failure,queue}' = 'refunds';
  assert not stored ? 'follow_up';

  perform pgq_sql.dead_letter(job.job_id, job.token, 'declined');
  stored := pgq_sql.get_job_options(job.job_id) -> 'follow_up';
  assert stored @> '{"outcome": "enqueued", "queue": "refunds"}';
  select * into strict job from pgq_sql.claim('refunds', 'w');
  assert (stored ->> 'job_id')::bigint = job.job_id;

  perform pgq_sql.schedule('nightly', 'orders', cron => '@daily', options => options);
  select jsonb_object_agg(name, value) into stored
  from pgq_sql.schedule_options where schedule = 'nightly';
  assert (stored ->> 'max_run_time')::interval = '5 min';
  assert stored #>> '{on_failure,queue}' = 'refunds';
end $$;
