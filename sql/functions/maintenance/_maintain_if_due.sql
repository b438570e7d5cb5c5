-- _maintain_if_due: runs the maintenance of a claim's queue, unless it is not due or another
-- session runs it. It returns null if it has done nothing, and otherwise whether the claim may
-- proceed.
--
-- Locks:  as _is_maintained_by_others and _maintain_for_claim.
-- Notes:  This is the only place where a claim runs maintenance. The planner inlines it, so a
--         claim without maintenance calls no function.
create or replace function _maintain_if_due(queue_id bigint)
returns boolean
language sql
volatile
return case
  when not _claim_must_maintain(queue_id, _defers_maintenance()) then null
  -- Only its own maintenance keeps a claim from reading a whole run of expired jobs.
  when not _is_maintained_by_others(queue_id) or _starts_with_expired_job(queue_id, _now())
  then _maintain_for_claim(queue_id)
end;
