-- _defers_maintenance: returns whether the current claim has the option defer_maintenance. Such a
-- claim runs maintenance only if its session has not yet swept the queue in the current second.
create or replace function _defers_maintenance()
returns boolean
language sql
stable
return (current_setting(_setting_name('deferred'), true) = 'true') is true;
