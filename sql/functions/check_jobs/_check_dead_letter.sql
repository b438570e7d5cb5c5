-- _check_dead_letter: rejects a dead letter that its original queue cannot accept.
--
-- Locks:  none.
-- Raises: JQ001 if the queue was dropped; JQ007 if the payload exceeds its current max_payload;
--         22023 if headers is not an object. DETAIL names the dead letter.
create or replace function _check_dead_letter(
  letter_id bigint,
  queue text,
  payload jsonb,
  headers jsonb
)
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  detail text;
  hint text;
begin
  -- Avoid the subtransaction for a valid dead letter.
  if exists (
    select
    from queue q
    where q.name = _check_dead_letter.queue collate "C"
      and q.current
      and _is_valid_job(payload, headers, 0, null, null, q.max_payload, _now()))
  then
    return;
  end if;
  begin
    perform _check_job(_find_queue(queue), payload, headers, 0, null, null);
  exception when others then
    get stacked diagnostics detail = pg_exception_detail, hint = pg_exception_hint;
    raise exception '%', sqlerrm
      using errcode = sqlstate, hint = hint,
        detail = concat_ws(': ', format('letter %s', letter_id), nullif(detail, ''));
  end;
end
$$;
