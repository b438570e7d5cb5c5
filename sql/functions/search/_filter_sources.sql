-- _filter_sources: returns the tables that can hold jobs in the states that a filter selects.
create or replace function _filter_sources(filter jsonb)
returns text[]
language sql
immutable
return case
  when filter ->> 'state' is null then '{job,dead_job,done_job}'::text[]
  else
    case when filter -> 'state' ?| '{ready,scheduled,waiting,suspended,running}'
      or filter -> 'state' ?| _substate_names() then array['job'] end
    || case when filter -> 'state' ? 'dead' then array['dead_job'] end
    || case when filter -> 'state' ?| '{done,cancelled}' then array['done_job'] end
end;
