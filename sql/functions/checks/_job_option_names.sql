-- _job_option_names: returns the keys that the `options` of a job may have.
--
-- Notes:  The planner replaces a call with its result, so enqueue does not run the query. Every
--         migration replaces this function, which invalidates those plans.
create or replace function _job_option_names()
returns text[]
language sql
immutable
return array(select o.name from _known_options() o where 'jobs' = any (o.applies_to));
