-- _cost_of_ending: the rows that a claim charges for each job that it ends, to its write limit,
-- and to the budget of its maintenance during a backlog.
--
-- Notes:  The job is copied to the dead jobs or the history, and may create a follow-up job. That
--         takes several times as long as an update.
create or replace function _cost_of_ending()
returns integer
language sql
immutable
return 4;
