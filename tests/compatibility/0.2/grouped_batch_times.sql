-- A batch with groups is due at once and in order, and keeps a run time that the caller gives it.
select pgq_sql.create_queue('now'), pgq_sql.create_queue('later');
select count(*) from pgq_sql.enqueue_many('now', array_fill('1'::jsonb, '{250}'),
  group_keys => array(select g::text from generate_series(1, 250) g));
select count(*) from pgq_sql.enqueue_many('later', array_fill('1'::jsonb, '{250}'),
  group_keys => array_fill('g'::text, '{250}'),
  run_ats => array_fill(now() + interval '1 hour', '{250}'));

do $$
begin
  assert (select count(distinct enqueued_at) = 1
      and array_agg(job_id order by run_at, job_id) = array_agg(job_id order by job_id)
    from pgq_sql.jobs where queue = 'now');
  assert (select count(distinct run_at) from pgq_sql.jobs where queue = 'later') = 1;
  assert (select count(*) from pgq_sql.claim('now', 'w', 250)) = 250;
end $$;
