-- _has_pending_link_flags: returns whether _pending_link_flags has any job.
--
-- Notes:  Every ack makes this test, so it does not parse the list. While it is true, a job can
--         have links although its `linked` flag is not set.
create or replace function _has_pending_link_flags()
returns boolean
language sql
stable
return (current_setting(_setting_name('links'), true) <> '') is true;
