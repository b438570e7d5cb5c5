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
  if external_id is null then
    raise exception 'external_id must not be null' using errcode = '22023';
  end if;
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

comment on function signal_by_external_id is
  'Sends a signal to the job that was enqueued with the option external_id. Returns the job''s id, '
  'or null if there is none, and outcome as in signal. Errors: JQ001, 22023, JQ007, JQ008.';
