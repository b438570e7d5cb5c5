-- _to_record: converts a row to an export record, without null columns and JSON columns.
--
-- Notes:  Callers add JSON columns with _json_field, which preserves the JSON nulls in them.
create or replace function _to_record(type text, queue text, columns jsonb)
returns jsonb
language sql
stable
return jsonb_strip_nulls(
  columns - '{lane_id,queue_id,payload,headers,progress,result,details}'::text[]
  || jsonb_build_object('type', type, 'queue', queue));
