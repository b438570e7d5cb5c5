-- claim_group: leases up to n consecutive jobs of one group as a batch.
--
-- Locks:  as claim.
-- Raises: as claim; 25001 above READ COMMITTED.
-- Notes:  The first ready job whose group has a free slot selects the group. Every job of the batch
--         counts toward group_limit, so the group waits until fewer than that remain. Retried and
--         released jobs run again before the rest of the group.
create or replace function claim_group(
  queue text,
  worker text,
  n integer default 10,
  visibility_timeout interval default null
)
returns setof claimed_job
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  target constant queue := _find_queue(queue);
  linked boolean;
  taken integer;
begin
  -- Claims nothing, but checks the arguments.
  perform claim(queue, worker, 0, visibility_timeout);
  visibility_timeout := _fixed_interval(visibility_timeout);
  if n > 0 then
    if _maintenance_is_due(target.id, _now()) then
      if not _maintain_for_claim(target.id) then
        return;
      end if;
    end if;
    linked := exists (
      select from lane l
      where l.id between _first_lane(target.id) and _last_lane(target.id)
        and _lane_has_side_rows(l));
    if linked then
      perform _evaluate_lane_heads(target.id, n);
    end if;
    if num_nonnulls(target.max_running, target.rate_limit) > 0 then
      return query
      select *
      from _claim_limited(queue, worker, n, visibility_timeout, linked, together => true);
    else
      return query
      select *
      from _claim_grouped(queue, worker, n, visibility_timeout, linked, together => true);
    end if;
    if current_setting(_setting_name('held'), true) <> '' then
      get diagnostics taken = row_count;
      return query
      select * from _claim_past_suspects(queue, worker, n, taken, visibility_timeout, true);
    end if;
  end if;
end
$$;

comment on function claim_group is $comment$
Leases up to `n` jobs of one group, for a handler that processes them as a batch.

Returns the columns of `claim`, with the jobs in group order. Settle them in that order. Jobs
without a group are batched with each other.

Arguments:
  queue: The name of the queue.
  worker: A label of 1 to 200 bytes, as in `claim`.
  n: The maximum number of jobs. Null or a value below 1 claims none.
  visibility_timeout: The length of the lease, as in `claim`. Null selects each job's own.

Errors: JQ001, 22023; 25001 above READ COMMITTED.

Example:
  select pgq_sql.create_queue('events');
  select pgq_sql.enqueue('events', group_key => key) from unnest(array['ada', 'bob', 'ada']) key;
  select array_agg(group_key) from pgq_sql.claim_group(queue => 'events', worker => 'worker-2');
  -- {ada,ada}
$comment$;
