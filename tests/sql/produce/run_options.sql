-- Every way to enqueue stores each run option in its own column, with fixed intervals.
begin;
set local search_path = pgq_sql, tap, public;
select plan(8);

select create_queue('q'), create_queue('out');
select
  $$max_attempts => 7, visibility_timeout => '1 day', expires_in => '2 days',
    retry_backoff => 'linear', retry_factor => 3, retry_delay => '3 days',
    retry_max_delay => '4 days', retry_jitter => '[1,2]'$$ as arguments,
  '{"max_attempts": 7, "visibility_timeout": "1 day", "expires_in": "2 days",
    "retry_backoff": "linear", "retry_factor": 3, "retry_delay": "3 days",
    "retry_max_delay": "4 days", "retry_jitter": "[1,2]"}' as fields \gset

select from enqueue('q', '"plain"', :arguments);
select from enqueue('q', '"external id"', :arguments, options => '{"external_id": "e"}');
select from enqueue('q', '"group"', :arguments, group_key => 'g');
select from enqueue_many('q', array['"batch"'::jsonb], :arguments);
select from enqueue_many('q', array['"batch that replaces"'::jsonb], :arguments,
  dedup_keys => '{k}', dedup_mode => 'replace');
select from enqueue_many('q', array['"items"'::jsonb], :arguments, options => '{"items": [null]}');
select from enqueue_tree('{"queue": "q", "payload": "tree"}'::jsonb || :'fields');
select from enqueue_outbox('out', 'q', '"outbox"', options => :'fields');
select deliver_outbox('q', array(select payload from pop('out')));

select is(
  concat_ws(' ', max_attempts, visibility_timeout, expires_in, expires_at - run_at = expires_in,
    retry_backoff, retry_factor, retry_delay, retry_max_delay, retry_jitter),
  '7 24:00:00 48:00:00 t linear 3 72:00:00 96:00:00 [1,2]', payload #>> '{}')
from job
order by id;

select * from finish();
rollback;
