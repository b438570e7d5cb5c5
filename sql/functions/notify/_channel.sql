-- _channel: returns the notification channel of a queue, pgq_<oid>_<queue id>.
--
-- Notes:  Any role can listen on any channel, so the name contains only ids.
create or replace function _channel(queue_id bigint)
returns text
language sql
stable
return format('pgq_%s_%s', 'queue'::regclass::oid::bigint, queue_id);
