-- dormant_schedules: the declared schedules whose service runs without them.
create or replace view dormant_schedules as
select s.name, s.queue, d.dormant_since
from declared_schedule d
join schedule s on s.name = d.schedule and s.changed_at = d.changed_at
where d.dormant_since is not null;

comment on view dormant_schedules is
  'The schedules that enqueue no jobs because their service has run without declaring them.';
comment on column dormant_schedules.name is 'Schedule name.';
comment on column dormant_schedules.queue is 'Queue name.';
comment on column dormant_schedules.dormant_since is
  'When the schedule became dormant. A sweep deletes it 30 days later, unless it is paused.';
