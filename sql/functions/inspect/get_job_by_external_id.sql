-- get_job_by_external_id: returns the job that an external id of a queue names.
--
-- Raises: JQ001 no such queue; 22023 for null.
create or replace function get_job_by_external_id(queue text, external_id text)
returns setof all_jobs
language plpgsql
stable
security definer
set search_path from current
as $$
declare
  holder constant bigint := _external_id_holder((_find_queue(queue)).id, external_id);
begin
  perform _check_not_null('external_id', external_id);
  if holder is not null then
    return query select * from get_job(holder);
  end if;
end
$$;

comment on function get_job_by_external_id is $comment$
Returns the live, dead or done job that has an external id, as `get_job` does.

If the job went to a dead-letter queue, returns its dead letter, and after `redrive_queue` the job
that has returned.

Arguments:
  queue: The queue into which the job was enqueued.
  external_id: The option `external_id` that was passed to `enqueue`.

Errors: JQ001, 22023.

Example:
  select pgq_sql.enqueue('emails', options => '{"external_id": "order-42"}');
  select state from pgq_sql.get_job_by_external_id('emails', 'order-42');
  -- ready
$comment$;
