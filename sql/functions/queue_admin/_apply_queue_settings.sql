-- _apply_queue_settings: applies and validates changes to the settings of a queue.
--
-- Locks:  none; callers hold _lock_queue_table.
-- Raises: 22023 for invalid settings; JQ001 no such dead-letter queue; JQ004 if dead-letter queues
--         would form a cycle.
-- Notes:  A null field of `given` keeps the value that _reset_queue_settings returns.
create or replace function _apply_queue_settings(
  before queue,
  given queue,
  dead_letter_queue text,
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
  perform _check_run_options(given.max_attempts, given.visibility_timeout, given.expires_in,
    given.retry_backoff, given.retry_factor, given.retry_delay, given.retry_max_delay,
    given.retry_jitter);
  perform _check_duration('keep_done', given.keep_done, forever => true);
  perform _check_duration('keep_dead', given.keep_dead, forever => true);
  if not given.max_payload between 1 and 268435455 then
    raise exception 'max_payload is out of range'
      using errcode = '22023',
        detail = format('max_payload = %s', given.max_payload),
        hint = 'The range is 1 to 268435455 bytes, the size limit of jsonb.';
  end if;
  perform _check_limits(given.policy, given.max_running, given.rate_limit, given.rate_interval,
    given.group_limit, given.dead_group);

  s := _reset_queue_settings(before, reset);
  s.max_attempts := coalesce(given.max_attempts, s.max_attempts);
  s.visibility_timeout := coalesce(_fixed_interval(given.visibility_timeout), s.visibility_timeout);
  s.retry_backoff := coalesce(given.retry_backoff, s.retry_backoff);
  s.retry_factor := coalesce(given.retry_factor, s.retry_factor);
  s.retry_delay := coalesce(_fixed_interval(given.retry_delay), s.retry_delay);
  s.retry_max_delay := coalesce(_fixed_interval(given.retry_max_delay), s.retry_max_delay);
  s.retry_jitter := coalesce(given.retry_jitter, s.retry_jitter);
  s.expires_in := coalesce(_fixed_interval(given.expires_in), s.expires_in);
  s.keep_done := nullif(coalesce(_fixed_interval_or_inf(given.keep_done), s.keep_done), '0');
  s.keep_dead := coalesce(_fixed_interval_or_inf(given.keep_dead), s.keep_dead);
  s.policy := coalesce(given.policy, s.policy);
  s.max_running := coalesce(given.max_running, s.max_running);
  s.rate_limit := coalesce(given.rate_limit, s.rate_limit);
  s.rate_interval := coalesce(_fixed_interval(given.rate_interval), s.rate_interval);
  s.group_limit := coalesce(given.group_limit, s.group_limit);
  s.dead_group := coalesce(given.dead_group, s.dead_group);
  s.notify := coalesce(given.notify, s.notify);
  s.max_payload := coalesce(given.max_payload, s.max_payload);

  if dead_letter_queue is not null then
    s.dead_letter_queue_id := (_find_queue(dead_letter_queue)).id;
    if exists (
      with recursive chain (id) as (
        select s.dead_letter_queue_id
        union
        select (select q.dead_letter_queue_id from queue q where q.id = w.id and q.current)
        from chain w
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
  if _policy_serializes(s.policy)
    and exists (select from group_setting g where g.queue_id = s.id and g.group_limit > 1)
  then
    raise exception 'group_limit must be 1 with queue policy "%"', s.policy
      using errcode = '22023',
        detail = 'A group of the queue has a higher group_limit of its own.',
        hint = 'The view group_settings lists such groups. Remove the limit with set_group_limits.';
  end if;
  if s.dead_group = 'block' and s.dead_letter_queue_id is not null then
    raise exception 'dead_group "block" is not allowed with a dead_letter_queue'
      using errcode = '22023',
        hint = 'Reset one of the settings. Only jobs in dead_jobs can block a group.';
  end if;
  return s;
end
$$;
