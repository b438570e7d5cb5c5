-- _record_follow_up: records the follow-up job of a death. A null follow_up_id means that it could
-- not be enqueued.
create or replace function _record_follow_up(
  job_id bigint,
  letter_id bigint,
  queue text,
  follow_up_id bigint
)
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  clock constant timestamptz := _now();
begin
  -- doctor reports a loss for a day, even if the dead job is not kept. Two deaths of a job conflict
  -- only under a test clock.
  insert into follow_up (job_id, died_at, sweep_at, letter_id, follow_up_id, queue)
  values (job_id, clock, clock + interval '24 hours', letter_id, follow_up_id, queue)
  on conflict on constraint follow_up_pkey do update
  set letter_id = excluded.letter_id, follow_up_id = excluded.follow_up_id, queue = excluded.queue;
end
$$;
