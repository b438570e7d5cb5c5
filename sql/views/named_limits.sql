-- named_limits: the named limits, with their use and pause.
create or replace view named_limits as
select l.name, l.amount, l.per, l.used, l.paused, l.paused_until, l.queues, l.waiting
from list_limits() l;

comment on view named_limits is 'The named limits, with their use and pause.';
comment on column named_limits.name is 'Name of the limit.';
comment on column named_limits.amount is 'Maximum sum of the costs that are claimed in any window.';
comment on column named_limits.per is
  'The declared interval. The window is 10% longer, by at most one second.';
comment on column named_limits.used is 'Sum of the costs that were claimed in the current window.';
comment on column named_limits.paused is 'Whether the limit is paused now.';
comment on column named_limits.paused_until is
  'End of the pause. Null if the limit is not paused or the pause has no end.';
comment on column named_limits.queues is 'The queues that use the limit.';
comment on column named_limits.waiting is
  'The queues whose next job does not fit in one of their limits, first in line first.';
