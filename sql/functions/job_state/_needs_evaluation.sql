-- _needs_evaluation: returns whether a job has links that no claim has evaluated yet.
--
-- Notes:  The arguments are columns of job. _evaluate_dependencies sets children once the job may
--         run.
create or replace function _needs_evaluation(linked boolean, children bigint)
returns boolean
language sql
immutable
return (linked and children is null) is true;
