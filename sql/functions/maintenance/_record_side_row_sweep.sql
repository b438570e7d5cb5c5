-- _record_side_row_sweep: makes _side_rows_are_swept true for the rest of the minute.
create or replace function _record_side_row_sweep(clock timestamptz)
returns text
language sql
volatile
return set_config(
  _setting_name('errors_swept'), floor(date_part('epoch', clock) / 60)::bigint::text, false);
