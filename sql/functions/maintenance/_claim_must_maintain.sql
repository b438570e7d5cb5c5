-- _claim_must_maintain: returns whether a claim maintains its queue, unless another session does.
--
-- Notes:  `defers` is the option defer_maintenance. It skips the maintenance between the sweeps of
--         two seconds, which only advances the heads.
--         Maintenance is due unless its time lies within the next interval. A later time means that
--         the clock was set back. Unlike BETWEEN, width_bucket evaluates its operand once.
create or replace function _claim_must_maintain(queue_id bigint, defers boolean)
returns boolean
language sql
volatile
return width_bucket(
    _next_maintenance_at(queue_id) - date_part('epoch', _now()), 0, _maintenance_interval(), 1) <> 1
  and not (defers and _sweep_is_done(queue_id, date_part('epoch', _now())));
