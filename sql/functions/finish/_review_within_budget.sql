-- _review_within_budget: calls _review_cancelled_jobs for maintenance.
--
-- Locks:  as _review_cancelled_jobs.
-- Notes:  A restore can wait for the producer that holds a dedup key. Maintenance must not, so it
--         then defers all the jobs.
create or replace function _review_within_budget(ids bigint[])
returns void
language plpgsql
volatile
set search_path from current
set lock_timeout = '20 ms'
as $$
declare
  -- The budget of a large sweep is meant for cheaper rows.
  allowed constant integer := least((_budget_left('dependents')).n, _unpark_batch());
begin
  perform _spend_budget('dependents', count(*) * _cost_of_review())
  from _review_cancelled_jobs(ids, (allowed + _cost_of_review() - 1) / _cost_of_review());
exception when lock_not_available then
  perform _defer_reviews(ids);
end
$$;
