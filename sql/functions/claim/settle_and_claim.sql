-- settle_and_claim: settles finished jobs and then claims from a list of queues.
--
-- Locks:  as _settle_mixed, then as claim, which skips locked rows. No further claim starts once
--         the claims have taken 500 group and limit locks, or have updated 5,000 other jobs.
-- Raises: as _settle_mixed, claim and claim_group; JQ005 for an unknown option.
-- Notes:  Plain acks and a single queue skip the checks of the other arguments. The queues of a
--         pattern are tried in random order, which is fair on average and needs no state. One that
--         is dropped meanwhile is skipped; claim raises JQ001 before it returns any row.
--         With limits, the first elements must not starve the last. Each element then has its own
--         max_bytes, which workers rely on, and an equal share of the remaining locks.
--         Maintenance has its own budget, which the claims of one statement share.
create or replace function settle_and_claim(
  queues text[],
  worker text,
  n integer default 1,
  job_ids bigint[] default null,
  tokens bigint[] default null,
  actions text[] default null,
  results jsonb[] default null,
  errors text[] default null,
  delays interval[] default null,
  resent boolean[] default null,
  limits integer[] default null,
  by_group boolean[] default null,
  max_bytes bigint default null,
  visibility_timeout interval default null,
  error_details jsonb[] default null,
  keep_dones interval[] default null,
  options jsonb default '{}'
)
returns table (
  outcome text,
  ordinal bigint,
  job_id bigint,
  token bigint,
  queue text,
  payload jsonb,
  headers jsonb,
  attempt integer,
  max_attempts integer,
  priority integer,
  group_key text,
  run_at timestamptz,
  enqueued_at timestamptz,
  lease_until timestamptz,
  observed_at timestamptz,
  last_error text,
  parent_id bigint,
  children bigint
)
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  outcomes text[];
  names text[];
  listed text;
  wanted integer;
  is_pattern boolean;
  several boolean;
  size integer;
  taken integer;
  max_updates bigint;
  with_next_claim boolean;
  next_claim record;
begin
  if options -> 'next_claim' is not null then
    if jsonb_typeof(options -> 'next_claim') <> 'boolean' then
      raise exception 'next_claim must be true or false' using errcode = '22023';
    end if;
    with_next_claim := options -> 'next_claim' = 'true';
    options := options - 'next_claim';
  end if;
  if num_nonnulls(actions, results, errors, delays, resent, error_details, keep_dones) > 0 then
    if keep_dones is not null then
      perform _set_keep_done(job_ids, tokens, keep_dones, actions);
    end if;
    outcomes := _settle_mixed(
      job_ids, tokens, actions, results, errors, delays, resent, error_details);
  elsif job_ids = array[job_ids[1]] and tokens = array[tokens[1]] then
    outcomes := array[ack(job_ids[1], tokens[1])];
  elsif num_nonnulls(job_ids, tokens) > 0 then
    outcomes := array(select a.outcome from ack_many(job_ids, tokens) a);
  end if;
  ordinal := 0::bigint;
  foreach outcome in array coalesce(outcomes, '{}') loop
    ordinal := ordinal + 1;
    job_id := job_ids[ordinal];
    return next;
  end loop;

  if queues = array[queues[1]] and strpos(queues[1] collate "C", '*') = 0
    and num_nonnulls(limits, by_group, max_bytes) = 0 and options = '{}'
  then
    return query
    select 'claimed', 1::bigint, c.* from claim(queues[1], worker, n, visibility_timeout) c;
  elsif queues = array[queues[1]] and strpos(queues[1] collate "C", '*') = 0
    and num_nonnulls(limits, by_group) = 0 and options = '{}' and n > 0
  then
    perform set_config(_setting_name('max_bytes'), greatest(max_bytes, 0)::text, true);
    n := _plain_jobs_within_bytes((_find_queue(queues[1])).id, n);
    return query
    select 'claimed', 1::bigint, c.* from claim(queues[1], worker, n, visibility_timeout) c;
    perform set_config(_setting_name('max_bytes'), '', true);
  else
    perform _check_queue_list(queues, limits, by_group), _check_options(options);
    several := cardinality(queues) > 1 or strpos(queues[1] collate "C", '*') > 0;
    if several then
      perform set_config(_setting_name('locks_left'), '500', true);
      max_updates := pg_stat_get_xact_tuples_updated('job'::regclass) + 5000;
    end if;
    for i in 1..cardinality(queues) loop
      wanted := greatest(least(coalesce(n, 0), limits[i]), 0);
      continue when wanted = 0;
      if max_bytes is not null and (limits is not null or i = 1) then
        perform set_config(_setting_name('max_bytes'), greatest(max_bytes, 0)::text, true);
      end if;
      is_pattern := strpos(queues[i] collate "C", '*') > 0;
      names := array[queues[i]];
      if is_pattern then
        names := array(
          select p.queue from poll_queues(names) p where p.due_in = '0' order by random());
      end if;
      foreach listed in array names loop
        exit when wanted = 0 or _max_bytes() < 0;
        size := wanted;
        if several then
          if _locks_left() <= 0 or pg_stat_get_xact_tuples_updated('job'::regclass) > max_updates
          then
            perform _record_progress(q.id)
            from queue q where q.name = listed collate "C" and q.current;
            continue;
          end if;
          if limits is not null and by_group[i] is not true then
            size := _within_lock_share(listed, wanted, cardinality(queues) - i + 1);
          end if;
        end if;
        taken := 0;
        if is_pattern then
          begin
            -- test point: claim matched queue
            return query
            select 'claimed', i::bigint, c.*
            from _claim_within_bytes(
              listed, worker, size, visibility_timeout, by_group[i], max_bytes is not null) c;
            get diagnostics taken = row_count;
          exception when sqlstate 'JQ001' then
            null;
          end;
        else
          return query
          select 'claimed', i::bigint, c.*
          from _claim_within_bytes(listed, worker, size, visibility_timeout, by_group[i],
            max_bytes is not null and limits is null and i < cardinality(queues)) c;
          get diagnostics taken = row_count;
        end if;
        n := n - taken;
        max_updates := max_updates + taken;
        wanted := case when by_group[i] and taken > 0 then 0 else wanted - taken end;
      end loop;
    end loop;
    perform set_config(_setting_name('max_bytes'), '', true),
      set_config(_setting_name('locks_left'), '', true);
  end if;

  if with_next_claim then
    job_id := null;
    for i in 1..cardinality(queues) loop
      queue := queues[i];
      continue when strpos(queue collate "C", '*') > 0 or array_position(queues, queue) < i;
      next_claim := _next_claim(_find_queue(queue));
      outcome := next_claim.outcome;
      ordinal := i::bigint;
      run_at := next_claim.run_at;
      observed_at := _now();
      return next;
    end loop;
  end if;
end
$$;

comment on function settle_and_claim is $comment$
Settles jobs and then claims up to `n` jobs from a list of queues, in one call.

The result begins with one row per settled job, which has `outcome`, `job_id` and the job's
`ordinal` in `job_ids`. The outcome is that of the action, or `acked without result` if the result
was too large to store. The claimed jobs follow. They have the outcome `claimed`, the `ordinal` of
their element of `queues`, and the columns of `claim`.

The arrays from `tokens` to `resent`, `error_details` and `keep_dones` have one element per job.
`limits` and `by_group` have one per element of `queues`. All queues share one limit on locks and
maintenance, so after an empty result, sleep only for the time that `claim_delay_ms` returns.

With the option `next_claim`, the result instead ends with a row for each queue that `queues` names.
It has the queue's first `ordinal`, `queue`, `observed_at`, and one of these outcomes:

* `idle`: no job is due before `run_at`, which is null if none is pending. A new job notifies an
  idle consumer; see `wait_begin`. Keep polling for delayed jobs, expired leases and late commits.
* `poll`: the same, but the next job may not notify, for example because `notify` is off.
* `blocked`: a job is due. If a limit of the queue delays it, `run_at` is when it may start.
  Otherwise claim again at once if you got all the jobs that you asked for, or else in 50 ms.
* `again`: the claim stopped at a limit on its work. Claim again at once.

Arguments:
  queues: Queue names, which are tried in order. A name with `*`, which stands for any characters,
    is a pattern, whose queues are tried in random order. A missing queue raises JQ001, which also
    rolls back the settlements. A pattern never does.
  worker: A label of 1 to 200 bytes, as in `claim`.
  n: The maximum number of jobs to claim in all. Null or a value below 1 claims none.
  job_ids: The jobs to settle. Null settles none.
  tokens: The token of each job's lease.
  actions: `ack`, `retry`, `release` or `dead_letter`. Null means `ack`.
  results: The result of each ack.
  errors: The error of each `retry` or `dead_letter`. If a `release` has the error `unknown task`,
    `doctor` reports the job until its next claim.
  delays: The delay of each `retry` or `release`.
  resent: True for a job whose settlement is repeated because the response was lost. If the first
    call appears to have settled the job, the outcome is the action's normal one.
  limits: The maximum number of jobs from each element of `queues`. Null means no limit.
  by_group: True for an element of `queues` whose jobs are taken as in `claim_group`.
  max_bytes: The call ends with the job at which the payloads and headers exceed about this size.
    With `limits`, it applies to each element of `queues`. Null means no limit.
  visibility_timeout: The length of the new leases, as in `claim`.
  error_details: A JSON value of up to 8 kB for each failure, which appears in `job_errors`.
    A larger value becomes `{"omitted_bytes": N}`.
  keep_dones: How long each acked job is kept, as in `ack_and_keep`.
  options: A JSON object.

Options:
  next_claim: If true, also returns when to claim again. Requires schema release 0005.

Errors: JQ001, JQ005, 22023; 25001 as in `claim`.

Example:
  select array_agg(outcome), array_agg(job_id) from pgq_sql.settle_and_claim(
    queues => '{emails}', worker => 'worker-1', n => 10, job_ids => '{1}', tokens => '{1}');
  -- {acked,claimed} | {1,2}
$comment$;
