-- _batch_requests: returns the request for each job of enqueue_many. `shared` has the scalar
-- arguments, and `items` is the option of that name or null.
--
-- Raises: 22023, JQ005 for an invalid item; DETAIL names it.
-- Notes:  A job without a dedup key ignores the dedup options of the batch.
create or replace function _batch_requests(
  shared job_request,
  items jsonb,
  payloads jsonb[],
  priorities integer[],
  delays interval[],
  run_ats timestamptz[],
  headers jsonb[],
  group_keys text[],
  dedup_keys text[]
)
returns job_request[]
language plpgsql
stable
set search_path from current
as $$
declare
  requests job_request[] := array[]::job_request[];
  request job_request;
  item jsonb;
  place integer := 0;
  detail text;
  hint text;
begin
  if (case jsonb_typeof(items) when 'array' then jsonb_array_length(items) <> cardinality(payloads)
    else items is not null end)
  then
    raise exception 'items must be an array with one element per payload' using errcode = '22023';
  end if;
  begin
    for item in
      select e.value
      from rows from (generate_series(1, cardinality(payloads)), jsonb_array_elements(items))
        e (ordinal, value)
    loop
      place := place + 1;
      request := shared;
      request.payload := payloads[place];
      request.priority := priorities[place];
      request.delay := delays[place];
      request.run_at := run_ats[place];
      request.headers := headers[place];
      request.group_key := group_keys[place];
      request.dedup_key := dedup_keys[place];
      if request.dedup_key is null then
        request.dedup_mode := null;
        request.dedup_for := null;
        request.dedup_max_wait := null;
        request.options := request.options - '{dedup_aligned,dedup_offset}'::text[];
      end if;
      if item is not null then
        request := _apply_item(request, coalesce(nullif(item, 'null'), '{}'));
      end if;
      requests[place] := request;
    end loop;
  exception when invalid_parameter_value or sqlstate 'JQ005' then
    get stacked diagnostics detail = pg_exception_detail, hint = pg_exception_hint;
    raise exception '%', sqlerrm
      using errcode = sqlstate, datatype = place,
        detail = concat_ws(': ', 'item ' || place, nullif(detail, '')),
        hint = coalesce(nullif(hint, ''), 'Correct this element of items.');
  end;
  return requests;
end
$$;
