-- cancel: ends a job that nobody wants any more, also while it runs.
--
-- Locks:  as _cancel_subtree.
-- Raises: 22023 for nulls.
-- Notes:  A running handler learns it from its next heartbeat or ack: 'gone'. The job becomes
--         history if its queue keeps any. Looks again if a producer has just replaced it.
create or replace function cancel(job_id bigint, cascade boolean default false)
returns text
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  cancelled bigint;
begin
  perform _check_caller('cancel');
  if cascade is null then
    raise exception 'cascade must not be null' using errcode = '22023';
  end if;
  loop
    cancelled := _cancel_subtree(job_id, cascade);
    if cancelled is null then
      return 'has children';
    elsif cancelled > 0 then
      return 'cancelled';
    end if;
    exit when _job_state(job_id) = 'gone';
  end loop;
  return 'gone';
end
$$;

comment on function cancel is
  'Ends a job, whether it runs or not; a running handler is told ''gone'' by its next heartbeat '
  'or ack. With cascade its descendants too. Answers ''cancelled'', ''has children'' (unfinished '
  'ones, and no cascade: nothing is done), or ''gone'' if there is no such live job. Errors: '
  '22023.';
