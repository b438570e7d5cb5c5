-- _claim_must_maintain: returns whether a claim maintains its queue, unless another session does.
--
-- Notes:  `defers` is the option defer_maintenance. It skips the maintenance between the sweeps of
--         two seconds, which only advances the heads.
create or replace function _claim_must_maintain(queue_id bigint, defers boolean)
returns boolean
language sql
volatile
return _maintenance_is_due(queue_id, _now())
  and not (defers and _sweep_is_done(queue_id, date_part('epoch', _now())));
