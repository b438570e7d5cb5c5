-- _group_limits_lock_key: returns the key of a queue's parking lock. Claims share it while they
-- park or postpone jobs of groups. A change that can lift a limit takes it exclusively.
create or replace function _group_limits_lock_key(queue_id bigint)
returns bigint
language sql
stable
return queue_id # ('group_setting'::regclass::bigint << 31);
