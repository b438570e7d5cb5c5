-- list_jobs: returns a page of jobs in id order.
--
-- Raises: 22023 for null or negative n and an unknown state; JQ001 no such queue.
create or replace function list_jobs(
  queue text default null,
  state text default null,
  worker text default null,
  payload_has jsonb default null,
  after bigint default 0,
  n integer default 100
)
returns setof all_jobs
language plpgsql
stable
security definer
set search_path from current
as $$
declare
  filter jsonb := jsonb_build_object('queue', queue, 'state', state, 'worker', worker);
begin
  perform _check_filter(queue, state);
  if payload_has is not null then
    filter := filter || jsonb_build_object('payload_has', payload_has);
  end if;
  return query select * from _page_of_jobs(filter, after, n);
end
$$;

comment on function list_jobs is $comment$
Returns a page of the rows of `all_jobs`, in id order.

`find_jobs` accepts more conditions.

Arguments:
  queue: The queue of the jobs. Null means any queue.
  state: The state of the jobs, as in `count_jobs`. Null means any state.
  worker: The worker label of the jobs. Null matches every job.
  payload_has: JSON that the payload contains, tested with `@>`. Null means any payload.
  after: Only jobs with a greater id are returned. Pass the last id of the previous page.
  n: The maximum number of rows, at least 0.

Errors: JQ001, 22023.

Example:
  select job_id, worker from pgq_sql.list_jobs('emails', state => 'running');
  -- 1 | worker-1
$comment$;
