-- wait_advice: tells an idle consumer to poll instead of listening while commits wait for the lock
-- of NOTIFY.
--
-- Locks:  tries the sampling lock, the polling lock and the rank locks exclusively. Keeps at most
--         one of them, until a later call or the session's end.
-- Notes:  The first session that finds contention takes the polling lock, and the others follow it.
--         If each decided alone, the last ones would keep the lock of NOTIFY almost saturated.
--         Polling removes the waiters, so their absence cannot end it. It ends when the server's
--         transactions have become much rarer, after a time that grows while the contention
--         returns, or else with the period.
--         The holder of the polling lock has rank 0, and each follower takes the lowest free rank.
--         The pause doubles with each rank, so a large fleet does not occupy the server with polls.
create or replace function wait_advice()
returns table (poll_ms integer, valid_ms integer)
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  -- Times are in seconds, and rates in transactions per second.
  sample_pause constant numeric := 0.05;
  polling_pause constant numeric := 0.5;
  quiet_pause constant numeric := 1.0;
  first_polling constant numeric := 2.0;
  forget_polling_after constant numeric := 30.0;
  max_total_wait constant numeric := 1.0;
  idle_rate constant numeric := 10.0;
  waiters_after_polling constant integer := 4;
  min_poll_ms constant integer := 10;
  -- A consumer of any rank may be the only one of its queue.
  max_poll_ms constant integer := 100;

  clock constant timestamptz := _now();
  asked_at constant numeric := extract(epoch from clock);
  polling_key constant bigint := _polling_lock_key(clock);
  sampling_key constant bigint := _sampling_lock_key(floor(asked_at / sample_pause)::bigint);
  state record;
  rate numeric;
  waiters integer;
  follows_silence boolean;
  has_just_polled boolean;
  should_poll boolean;
  rank integer := 0;
  pause numeric;
begin
  if _is_open_to_public() then
    perform _check_caller('wait_advice');
  end if;
  select * into state from _advice_session_state();
  rate := (_ended_transactions() - state.counted) / greatest(asked_at - state.counted_at, 0.001);

  if (abs(asked_at - state.polled_until) < forget_polling_after) is not true then
    state.polled_since := asked_at;
  end if;

  -- 1. End the polling that this session has begun or followed.
  if state.held_key <> polling_key
    or asked_at >= state.held_until
    or (asked_at >= state.counted_at + polling_pause
      and state.held_key is not null
      -- Commits that stalled have left a contended_rate of zero.
      and rate < greatest(state.contended_rate / 2, idle_rate))
  then
    perform _release_advice_lock();
    state.held_key := null;
    state.held_until := null;
    state.contended_rate := null;
  end if;
  should_poll := state.held_key is not null or not _lock_is_shareable(polling_key);
  if not should_poll and state.rank_key is not null then
    perform _release_advice_lock();
    state.rank_key := null;
  end if;

  -- 2. Look for contention.
  if not should_poll then
    follows_silence := (asked_at - state.asked_at between 0 and 2 * quiet_pause) is not true;
    if follows_silence then
      state.sampled_since := asked_at;
      state.waited := null;
    end if;
    -- The size of pg_locks grows with the consumers and their queues, so only one consumer reads it
    -- in each sample_pause. One that has found waiters continues, to add up their waits.
    if state.waited is not null then
      waiters := _notify_waiters();
    elsif follows_silence then
      -- A session that rarely asks needs no lock, which would cost another read of pg_locks.
      waiters := case when _lock_is_free(sampling_key) then _notify_waiters() else 0 end;
    elsif _try_advice_lock(sampling_key) then
      waiters := _notify_waiters();
    else
      waiters := 0;
    end if;
    has_just_polled := abs(asked_at - state.polled_until) < polling_pause;
    state.waited := case
      when waiters = 0 then null
      -- One sample does not show that the wait lasts.
      when state.waited is null then 0
      else state.waited + waiters * least(asked_at - state.asked_at, sample_pause) end;

    -- Just after polling, the load has probably continued, so one sample is enough.
    if state.waited >= max_total_wait or (has_just_polled and waiters >= waiters_after_polling) then
      should_poll := true;
      if _try_advice_lock(polling_key) then
        state.held_key := polling_key;
        state.contended_rate := rate;
        -- The cause may be a short stall of commits, whose end does not lower the rate.
        state.held_until :=
          asked_at + greatest(first_polling, 2 * (asked_at - state.polled_since));
      end if;
    end if;
  end if;

  -- 3. Answer.
  if should_poll then
    -- A follower keeps its rank unless a lower one is free. Those at max_poll_ms need no lock.
    if state.held_key is null then
      loop
        rank := rank + 1;
        if min_poll_ms << rank >= max_poll_ms then
          state.rank_key := null;
          exit;
        elsif state.rank_key = _rank_lock_key(clock, rank) then
          exit;
        elsif _try_advice_lock(_rank_lock_key(clock, rank)) then
          state.rank_key := _rank_lock_key(clock, rank);
          exit;
        end if;
      end loop;
    end if;
    poll_ms := least(min_poll_ms << rank, max_poll_ms);
    pause := least(polling_pause, extract(epoch from _polling_period_end(clock) - clock));
    state.polled_until := asked_at + pause;
    state.sampled_since := state.polled_until;
    state.waited := null;
  else
    pause := case
      when has_just_polled then 0.01
      when waiters > 0 then sample_pause
      -- Notifications that have just begun may be the start of a flood, so the pause grows slowly.
      else least(greatest(asked_at - state.sampled_since, sample_pause), quiet_pause) end;
  end if;
  valid_ms := ceil(1000 * pause)::integer;

  -- 4. Begin a new measurement of the rate at the first waiters, and after each polling_pause of
  -- polling. Just after polling, the old one continues, because a single sample gives no rate.
  if (state.waited = 0 and has_just_polled is not true)
    or (should_poll and (asked_at < state.counted_at + polling_pause) is not true)
  then
    state.counted_at := asked_at;
    state.counted := _ended_transactions();
  end if;
  state.asked_at := asked_at;
  perform _set_advice_state(to_jsonb(state));
  return next;
end
$$;

comment on function wait_advice is $comment$
Returns whether an idle consumer should poll instead of listening, so that producers need not wait.

Transactions that notify commit one at a time. This function advises all consumers to poll when
sessions keep waiting for each other in this way. Call it after a notification, unless less than
`valid_ms` milliseconds have passed since the previous answer.

* If `poll_ms` is null, wait for notifications as usual. Call `wait_begin` unless it is in effect.
* Otherwise call `wait_end` if `wait_begin` is in effect, and sleep at most `poll_ms` milliseconds
  after an empty claim. Ask again after `valid_ms`, even without a notification.

The more consumers poll, the longer the `poll_ms` of the later ones. It can change with each answer.

The function compares the calls of a session, and can keep an advisory lock between them. Call it
on the connection of `wait_begin`, outside a transaction block. A consumer that never calls it
keeps its notifications.

Example:
  select poll_ms from pgq_sql.wait_advice();
  -- null
$comment$;
