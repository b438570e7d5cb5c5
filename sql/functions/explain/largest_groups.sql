-- largest_groups: returns the groups of a queue that have most jobs, and what holds each back.
--
-- Raises: JQ001 no such queue; 22023 for null or an argument out of range.
create or replace function largest_groups(
  queue text,
  n integer default 10,
  bound integer default 10000
)
returns table (
  group_key text,
  jobs bigint,
  running bigint,
  exact boolean,
  sampled boolean,
  reason text,
  detail text,
  blocking_job_id bigint,
  until timestamptz
)
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  target constant queue := _find_queue(largest_groups.queue);
  tail constant timestamptz := _queue_tail(target.id, clock);
  keys text[];
  complete boolean;
  sizes bigint[];
  share integer := 0;
  next_share integer;
  large_groups integer;
begin
  if (n between 1 and 100) is not true then
    raise exception 'n must be between 1 and 100'
      using errcode = '22023', detail = format('n = %s', n);
  end if;
  perform _check_bound(bound);

  -- 1. Rank the candidates without counting all their jobs. Each round divides about 50,000 reads
  -- among the large groups, which are those that exceeded the previous round's share.
  select * into keys, complete from _candidate_groups(target.id, tail);
  large_groups := cardinality(keys);
  sizes := array_fill(1, array[large_groups]);
  for round in 1..3 loop
    -- All large groups fit in the result, so step 2 can order them.
    exit when large_groups <= n;
    next_share := 50000 / large_groups;
    -- Too many groups are still large for this round to count further than the previous one.
    exit when next_share <= share;
    sizes := array(
      -- A size within the previous share is exact. One more job shows that a group exceeds a share.
      select case when g.size <= share then g.size
        else (select s.jobs from _group_size(target.id, g.key, next_share + 1, tail, clock) s) end
      from unnest(keys collate "C", sizes) with ordinality g (key, size, rank)
      order by g.rank);
    share := next_share;
    large_groups := (select count(*)::integer from unnest(sizes) size where size > share);
  end loop;

  -- 2. Count the n largest groups up to `bound`, and explain each. The order of _candidate_groups
  -- decides between the groups that exceeded the last share.
  return query
  select g.key, least(s.jobs, bound), least(s.running, bound), s.jobs <= bound,
    not complete or large_groups > n, e.reason, e.detail, e.blocking_job_id, e.until
  from (
    select * from unnest(keys collate "C", sizes) with ordinality u (key, size, rank)
    order by u.size desc, u.rank
    limit n
  ) g
  cross join lateral _group_size(target.id, g.key, bound + 1::bigint, tail, clock) s
  left join lateral _explain_next_in_group(target.id, g.key, tail, clock) e on true
  order by s.jobs desc, g.size desc, case when s.jobs > bound then g.rank end, g.key collate "C";
end
$$;

comment on function largest_groups is $comment$
Returns the groups of a queue that have most live jobs, largest first, and what holds each back.

`jobs` counts the group's live jobs in all states, and `running` those that run. If the group has
more than `bound` jobs, `exact` is false and the counts are lower bounds.

`sampled` is the same in all rows. It is true if the queue has more than 1,000 groups, or too many
large ones to count. The function then also relies on a sample of the jobs. It finds a group that
holds a large part of all jobs, but can miss one that is only somewhat larger than the others.

`reason`, `detail` and `until` are the main reason of `explain_job` for the group's next job, or
null if that job only waits for its turn in the queue. The reason `group` means that all slots are
in use. If the job ahead is not running, its own reason takes that place, such as `backoff`. A
suspended job is the reason only if no other job is due or scheduled. `blocking_job_id` is the job
that the reason concerns, or null for a pause or a limit.

Arguments:
  queue: The name of the queue.
  n: The maximum number of groups, 1 to 100.
  bound: The number of jobs at which the count of a group stops, at least 1.

Errors: JQ001, 22023.

Example:
  select count(pgq_sql.enqueue('emails', group_key => 'acme')) from generate_series(1, 3);
  select pgq_sql.pause_group('emails', 'acme');
  select group_key, jobs, reason from pgq_sql.largest_groups('emails');
  -- acme | 3 | group paused
$comment$;
