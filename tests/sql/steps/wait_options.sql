-- The options of wait_for_any.
begin;
set local search_path = pgq_sql, tap, public;
select plan(4);

select create_queue('q'), enqueue('q');
create temp table running as select job_id, token from claim('q', 'w');

select throws_ok(
  format($$select wait_for_any(job_id, token, 'w', '{a}', options => %L) from running$$, options),
  '22023', message, options)
from (values
  ('{"sleep": 1}', 'option "sleep" must be a boolean'),
  ('{"release": "no"}', 'option "release" must be a boolean'),
  ('{"beside": "b"}', 'option "beside" must be an array'),
  ('{"beside": [1]}', 'option "beside" must have at most 1000 strings')
) cases (options, message);

select * from finish();
rollback;
