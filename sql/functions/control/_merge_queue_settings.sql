-- _merge_queue_settings: applies and validates changes to the settings of a queue.
--
-- Locks:  none; callers hold _lock_queue_table.
-- Raises: 22023 for invalid settings; JQ001 no such dead-letter queue; JQ004 if dead-letter queues
--         would form a cycle.
-- Notes:  A null argument keeps the value that _reset_queue_settings returns.
create or replace function _merge_queue_settings(
  before queue,
  max_attempts integer,
  visibility_timeout interval,
  retry_backoff text,
  retry_factor double precision,
  retry_delay interval,
  retry_max_delay interval,
  retry_jitter numrange,
  expires_in interval,
  keep_done interval,
  keep_dead interval,
  dead_letter_queue text,
  policy text,
  max_running integer,
  rate_limit integer,
  rate_interval interval,
  group_limit integer,
  dead_group text,
  notify boolean,
  max_payload integer,
  reset text[]
)
returns queue
language plpgsql
stable
set search_path from current
as $$
declare
  s queue;
begin
  perform _check_run_options(max_attempts, visibility_timeout, expires_in, retry_backoff,
    retry_factor, retry_delay, retry_max_delay, retry_jitter);
  perform _check_duration('keep_done', keep_done, forever => true);
  perform _check_duration('keep_dead', keep_dead, forever => true);
  if not max_payload between 1 and 268435455 then
    raise exception 'max_payload is out of range'
      using errcode = '22023',
        detail = format('max_payload = %s', max_payload),
        hint = 'The range is 1 to 268435455 bytes, the size limit of jsonb.';
  end if;
  perform _check_limits(policy, max_running, rate_limit, rate_interval, group_limit, dead_group);

  s := _reset_queue_settings(before, reset);
  s.max_attempts := coalesce(max_attempts, s.max_attempts);
  s.visibility_timeout := coalesce(_fixed_interval(visibility_timeout), s.visibility_timeout);
  s.retry_backoff := coalesce(retry_backoff, s.retry_backoff);
  s.retry_factor := coalesce(retry_factor, s.retry_factor);
  s.retry_delay := coalesce(_fixed_interval(retry_delay), s.retry_delay);
  s.retry_max_delay := coalesce(_fixed_interval(retry_max_delay), s.retry_max_delay);
  s.retry_jitter := coalesce(retry_jitter, s.retry_jitter);
  s.expires_in := coalesce(_fixed_interval(expires_in), s.expires_in);
  s.keep_done := nullif(coalesce(_fixed_interval_or_inf(keep_done), s.keep_done), '0');
  s.keep_dead := coalesce(_fixed_interval_or_inf(keep_dead), s.keep_dead);
  s.policy := coalesce(policy, s.policy);
  s.max_running := coalesce(max_running, s.max_running);
  s.rate_limit := coalesce(rate_limit, s.rate_limit);
  s.rate_interval := coalesce(_fixed_interval(rate_interval), s.rate_interval);
  s.group_limit := coalesce(group_limit, s.group_limit);
  s.dead_group := coalesce(dead_group, s.dead_group);
  s.notify := coalesce(notify, s.notify);
  s.max_payload := coalesce(max_payload, s.max_payload);

  if dead_letter_queue is not null then
    s.dead_letter_queue_id := (_find_queue(dead_letter_queue)).id;
    if exists (
      with recursive chain (id) as (
        select s.dead_letter_queue_id
        union
        select q.dead_letter_queue_id from chain w join queue q on q.id = w.id and q.current
      )
      select from chain w where w.id = s.id)
    then
      raise exception 'dead_letter_queue would create a cycle'
        using errcode = 'JQ004',
          detail = format('dead_letter_queue "%s"', dead_letter_queue),
          hint = 'Choose a queue whose dead letters do not lead back to this queue.';
    end if;
  end if;
  if s.group_limit > 1 and _policy_serializes(s.policy) then
    raise exception 'group_limit must be 1 with queue policy "%"', s.policy
      using errcode = '22023',
        detail = format('group_limit = %s', s.group_limit),
        hint = 'Reset policy or group_limit.';
  end if;
  if s.dead_group = 'block' and s.dead_letter_queue_id is not null then
    raise exception 'dead_group "block" is not allowed with a dead_letter_queue'
      using errcode = '22023',
        hint = 'Reset one of the settings. Only jobs in dead_jobs can block a group.';
  end if;
  return s;
end
$$;
