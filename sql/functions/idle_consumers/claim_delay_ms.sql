-- claim_delay_ms: returns how many milliseconds a consumer should sleep after an empty claim.
--
-- Locks:  as _has_late_jobs.
-- Raises: JQ001 if the queue does not exist; 22023 if it is null, or max_ms is null or below 1.
create or replace function claim_delay_ms(queue text, max_ms integer default 1000)
returns integer
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  limited_seconds numeric;
  polled record;
  target queue;
begin
  if _is_open_to_public() then
    perform _check_caller('claim_delay_ms');
  end if;
  if max_ms is null or max_ms < 1 then
    raise exception 'max_ms must be at least 1'
      using errcode = '22023', detail = 'max_ms is ' || coalesce(max_ms::text, 'null');
  end if;
  if strpos(queue collate "C", '*') > 0 then
    for polled in select * from poll_queues(array[queue]) loop
      begin
        max_ms := least(max_ms, case
          when polled.due_in = '0' then claim_delay_ms(polled.queue, max_ms)
          else ceil(1000 * extract(epoch from polled.due_in)) end)::integer;
      exception when sqlstate 'JQ001' then
        null;
      end;
    end loop;
    return max_ms;
  end if;

  target := _find_queue(queue);
  -- A late job is due, and the maintenance of one of the next claims will recover it. At a
  -- limit, that claim could not start it.
  if not target.paused and _has_late_jobs(target.id) then
    limited_seconds := extract(epoch from _limited_until(target)) - extract(epoch from _now());
    max_ms := least(max_ms, greatest(50, ceil(1000 * limited_seconds)))::integer;
  end if;
  return least((_next_claim(target)).delay_ms, max_ms)::integer;
end
$$;

comment on function claim_delay_ms is $comment$
Returns how many milliseconds to sleep after an empty claim, unless a notification arrives first.

The result is between 1 and `max_ms`, and is never null. It is the time until the next schedule
tick, or until a job is due and the limits of its queue allow it to start. There are three
special cases:

* The result is 50 if that time has already passed, for example because another transaction has
  locked the job that is due. This includes a job that a long transaction has committed, and that
  no claim has found yet.
* It is `max_ms` if the queue is empty or paused without an end, or all its jobs are blocked.
* It is 1 if this session's last claim stopped early, because one claim does a limited amount of
  work. The next claim continues that work.

Arguments:
  queue: A queue name, or a pattern in which `*` stands for any characters. For a pattern, the
    result is the shortest delay of the matching queues.
  max_ms: The longest sleep, at least 1. The consumer can take this long to notice an expired lease,
    a job whose notification it missed, or a job that sends none. A job sends none if it has a delay
    of more than a minute, or if no consumer was idle when it was enqueued.

Errors: JQ001, 22023.

Example:
  select pgq_sql.create_queue('reports');
  select pgq_sql.claim_delay_ms(queue => 'reports', max_ms => 5000);
  -- 5000
$comment$;
