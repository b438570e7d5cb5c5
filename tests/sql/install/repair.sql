-- repair, and the function hashes that a migration records for doctor.
begin;
set local search_path = pgq_sql, tap, public;
select plan(8);

select _finish_release();
-- The test clock is a changed function.
\ir ../support/clock.sql
create temp view changed as
  select signature, hash from _function_hashes() except select signature, hash from routine;
select _repair();
select isnt_empty('table changed', 'a repair does not hide a changed function');
select _finish_release();
select is_empty('table changed', 'a release records the current functions');
delete from routine;
select _repair();
select is_empty('table changed', 'a repair restores lost hashes');

create role pgq_test_repaired;
select grant_access('pgq_test_repaired', 'observer');
revoke select on jobs from pgq_test_repaired;
grant execute on function doctor() to public;
grant delete on job to pgq_test_repaired;
delete from alembic_version;
select repair();
select ok(has_table_privilege('pgq_test_repaired', 'jobs', 'select'),
  'repair gives a role the privileges of its capabilities');
select ok(not has_table_privilege('pgq_test_repaired', 'job', 'delete'), 'and revokes others');
select ok(not has_function_privilege('public', 'doctor()', 'execute'),
  'it closes the functions to PUBLIC');
select results_eq('select version_num::text from alembic_version', array[schema_version()],
  'it records the release');
select lives_ok('select repair()', 'it can be called again');

select * from finish();
rollback;
