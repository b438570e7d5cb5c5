-- _review_next_dependents: reviews as many dependents of a deleted job as one maintenance task
-- allows, beginning at first_id, and defers the others. Returns the number of links read.
--
-- Locks:  as _review_within_budget.
-- Notes:  One row of passed_over covers all the others. It has the negated id of the first.
create or replace function _review_next_dependents(queue_id bigint, job_id bigint, first_id bigint)
returns integer
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  n constant integer := _unpark_batch() / _cost_of_review();
  ids constant bigint[] := array(
    select l.job_id from link l
    where l.on_id = job_id and l.on_id > 0 and l.job_id >= first_id
    order by l.on_id, l.job_id
    limit n + 1);
begin
  if cardinality(ids) > n then
    insert into passed_over (queue_id, job_id, group_key)
    values (queue_id, job_id, (-ids[n + 1])::text);
  end if;
  perform _review_within_budget(ids[1:n]);
  return cardinality(ids[1:n]);
end
$$;
