-- _ack_in_slices: calls ack_many for each slice of a large batch.
--
-- Locks:  as _lock_batch, then as ack_many.
create or replace function _ack_in_slices(job_ids bigint[], tokens bigint[], results jsonb[])
returns table (ordinal bigint, job_id bigint, outcome text)
language plpgsql
volatile
set search_path from current
as $$
declare
  last integer;
begin
  -- The slices follow the input order, so all jobs are first locked in id order.
  perform _lock_batch(job_ids, tokens);
  for i in 1..cardinality(job_ids) by _slice_size() loop
    last := i + _slice_size() - 1;
    return query
    select x.ordinal + i - 1, x.job_id, x.outcome
    from ack_many(job_ids[i:last], tokens[i:last], results[i:last]) x;
  end loop;
end
$$;
