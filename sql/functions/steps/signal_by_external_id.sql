-- signal_by_external_id: sends a signal to the job that an external id of a queue names.
--
-- Locks:  as signal.
-- Raises: JQ001 no such queue; 22023 if external_id is null; as signal.
-- Notes:  The loop retries if the job goes to a dead-letter queue or comes back from it.
create or replace function signal_by_external_id(
  queue text,
  external_id text,
  name text,
  value jsonb default null,
  out job_id bigint,
  out outcome text
)
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  queue_id constant bigint := (_find_queue(queue)).id;
  holder bigint;
begin
  if _is_open_to_public() then
    perform _check_caller('signal_by_external_id');
  end if;
  perform _check_not_null('external_id', external_id);
  perform _check_step_name('name', name);
  outcome := 'gone';
  loop
    holder := _external_id_holder(queue_id, external_id);
    exit when holder is null or holder = job_id;
    job_id := holder;
    outcome := signal(job_id, name, value);
    exit when outcome <> 'gone';
  end loop;
end
$$;

comment on function signal_by_external_id is $comment$
Sends a signal to the job that has an external id.

Returns the job's id, or null if there is no such job, and the outcome as in `signal`.

Arguments:
  queue: The name of the job's queue.
  external_id: The option `external_id` with which the job was enqueued.
  name: As in `signal`.
  value: As in `signal`.

Errors: JQ001, 22023, JQ007, JQ008.

Example:
  select pgq_sql.enqueue('emails', options => '{"external_id": "order-7"}');
  select outcome from pgq_sql.signal_by_external_id(
    queue => 'emails', external_id => 'order-7', name => 'approved');
  -- stored
$comment$;
