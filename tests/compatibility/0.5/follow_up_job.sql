-- A job with retry_for and on_failure has the documented attempts, and its death enqueues one job.
select pgq_sql.create_queue('orders'), pgq_sql.create_queue('refunds');
select pgq_sql.enqueue('orders', '{"order": 7}', options => '{
  "retry_for": "1 day", "on_failure": {"queue": "refunds", "max_attempts": 3}}');

do $$
declare
  failed record;
  follow_up record;
begin
  select * into strict failed from pgq_sql.claim('orders', 'w');
  assert failed.max_attempts = 42;
  perform pgq_sql.dead_letter(failed.job_id, failed.token, 'declined');

  select * into strict follow_up from pgq_sql.claim('refunds', 'w', 2);
  assert follow_up.max_attempts = 3;
  assert follow_up.payload -> 'failure' @> jsonb_build_object(
    'job_id', failed.job_id, 'queue', 'orders', 'arguments', failed.payload, 'error', 'declined');
end $$;
