-- _has_side_options: returns whether job options have a key that _store_side_options stores.
create or replace function _has_side_options(options jsonb)
returns boolean
language sql
stable
return options ?| '{keep_dead,max_run_time,on_failure}';
