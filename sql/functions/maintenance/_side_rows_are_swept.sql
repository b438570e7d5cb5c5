-- _side_rows_are_swept: returns whether a claim of this session has finished _sweep_side_rows in
-- the current minute.
create or replace function _side_rows_are_swept(clock timestamptz)
returns boolean
language sql
stable
return current_setting(_setting_name('errors_swept'), true)
  is not distinct from floor(date_part('epoch', clock) / 60)::bigint::text;
