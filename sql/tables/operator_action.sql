-- operator_action: the recent actions of the dashboard, so that a repeated request changes nothing.
create table operator_action (
  key text collate "C" primary key,
  began_at timestamptz not null,
  outcome text
);

create index operator_action_age on operator_action (began_at);

comment on table operator_action is 'Written and pruned by begin_action and end_action.';
comment on column operator_action.key is 'Identifies a request and its repetitions.';
comment on column operator_action.began_at is 'Time of the first request.';
comment on column operator_action.outcome is 'What end_action has stored, or null until then.';
