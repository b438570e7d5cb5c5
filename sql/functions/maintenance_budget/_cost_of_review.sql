-- _cost_of_review: the rows that maintenance charges for each call of _review_cancelled_job.
create or replace function _cost_of_review()
returns integer
language sql
immutable
return 10;
