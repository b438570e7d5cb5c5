-- _ack_remaining: acks the items that the DELETE of ack_many has not matched, and returns the
-- outcomes of the whole batch.
--
-- Locks:  as ack.
-- Notes:  The first three arguments are those of ack_many, and the next two those of its DELETE.
create or replace function _ack_remaining(
  job_ids bigint[],
  tokens bigint[],
  results jsonb[],
  sorted_ids bigint[],
  sorted_tokens bigint[],
  deleted bigint[],
  too_large bigint[]
)
returns table (ordinal bigint, job_id bigint, outcome text)
language plpgsql
volatile
set search_path from current
as $$
declare
  sorted_index integer;
begin
  deleted := array(select unnest(deleted) order by 1);
  for i in 1..cardinality(job_ids) loop
    ordinal := i::bigint;
    job_id := job_ids[i];
    sorted_index := width_bucket(job_id, sorted_ids);
    if _is_in_sorted(job_id, deleted) and sorted_tokens[sorted_index] = tokens[i] then
      outcome := 'acked';
      -- A repetition of this item must not be reported as acked too.
      sorted_tokens[sorted_index] := null;
    elsif job_id = any (too_large) then
      outcome := 'result too large';
    else
      -- The item is stale or repeats an id. The DELETE tried only one token for each id, so this
      -- one can still be valid.
      outcome := ack(job_id, tokens[i], results[i]);
    end if;
    return next;
  end loop;
end
$$;
