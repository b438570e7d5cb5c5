-- doctor: findings about missing indexes, and the statements in their hints.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(6);

select is_empty($$ select from _index_findings() $$, 'no index is missing');
drop index job_step_sweep, link_of, done_job_expiry_day;
alter table job_wait drop constraint job_wait_pkey;
create temp table findings as
  select severity, finding, split_part(subject, '"', 2) as name,
    split_part(hint, 'run: ', 2) as statements
  from doctor() where finding like 'index %';

select set_eq(
  'select name, finding, severity from findings',
  $$ values ('job_step_sweep', 'index missing', 'warning'), ('link_of', 'index missing', 'error'),
       ('done_job_expiry_day', 'index missing', 'warning'),
       ('job_wait_pkey', 'index missing', 'error') $$,
  'a missing index is a warning, or an error if it is unique');
select alike((select statements from findings f where f.name = v.name), pattern, description)
from (values
  ('job_step_sweep', 'create index concurrently job_step_sweep on pgq_sql.job_step %',
    'an index is built concurrently'),
  ('link_of', 'create unique index concurrently link_of on pgq_sql.link %', 'also a unique one'),
  ('job_wait_pkey', 'create unique index concurrently % statement_timeout % add primary key %',
    'a primary key then needs a table lock, for a limited time')
) v (name, pattern, description);

-- CONCURRENTLY and transaction control are not possible in this transaction.
do $$
begin
  execute (
    select regexp_replace(
      string_agg(statements, ' '), 'concurrently|begin; set local [^;]*;|commit;', '', 'g')
    from findings);
end
$$;
select is_empty($$ select from _index_findings() $$,
  'the statements of the hints restore the indexes');

select * from finish();
rollback;
