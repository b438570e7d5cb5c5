-- lost_ids: detects that the server has emptied the tables of an unlogged installation.
--
-- The sequence is unlogged exactly when the jobs are, so it loses its value together with them.
-- _handle_failover then sets it to a job id above those of all lost jobs and below all later ones.
-- In a logged installation, _handle_failover sets it to 0 if it has no value.
create sequence lost_ids minvalue 0;

comment on sequence lost_ids is
  'The job id up to which unlogged jobs were lost. Written by _handle_failover.';
