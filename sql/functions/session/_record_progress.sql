-- _record_progress: records that a claim has removed waiting jobs from the front of a queue, so
-- that the next claim reaches further.
--
-- Notes:  claim_delay_ms reads and clears the session setting. Do not call this for an attempt that
--         changed nothing, because the consumer would then claim in a tight loop.
create or replace function _record_progress(queue_id bigint)
returns text
language sql
volatile
return set_config(_setting_name('progress') || '_' || queue_id::text, 'on', false);
