-- claim_group: leases up to n jobs of one group as a batch.
--
-- Locks:  as claim.
-- Raises: as claim; 25001 above READ COMMITTED.
-- Notes:  The first ready job whose group has a free slot selects the group. Every job of the batch
--         counts toward group_limit, so the group waits until fewer than that remain. Retried and
--         released jobs run again before the rest of a sequence.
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
begin
  if _is_open_to_public() then
    perform _check_caller('claim_group');
  end if;
  return query select * from _run_claim(queue, worker, n, visibility_timeout, together => true);
end
$$;

comment on function claim_group is $comment$
Leases up to `n` jobs of one group, for a handler that processes them as a batch.

Returns the columns of `claim`. If the group has one slot, the jobs are consecutive: settle them in
that order, and if one fails, release the later ones. Otherwise they are its most urgent jobs. Each
job counts towards the group's limit and rate. Jobs without a group are batched with each other.

Arguments:
  queue: The name of the queue.
  worker: As in `claim`.
  n: The maximum number of jobs. Null or a value below 1 claims none.
  visibility_timeout: As in `claim`.

Errors: JQ001, 22023; 25001 above READ COMMITTED.

Example:
  select pgq_sql.create_queue('events');
  select count(pgq_sql.enqueue('events', group_key => key))
  from unnest(array['ada', 'bob', 'ada']) key;
  select array_agg(group_key) from pgq_sql.claim_group(queue => 'events', worker => 'worker-2');
  -- {ada,ada}
$comment$;
