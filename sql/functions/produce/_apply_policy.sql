-- _apply_policy: what the policy of a queue makes of a job's keys. Without a dedup_key all its jobs have
-- one together, the empty one, which no caller can give.
--
-- Locks:  none.
-- Raises: 22023 for a group_key, or with singleton for a dedup_mode or dedup_for: the policy
--         decides.
-- Notes:  The policies are pg-boss's, made of what is there already. Jobs of one group run one at a
--         time (singleton, stately, exclusive), also when they are retried or redriven: whoever
--         finds another running waits. A dedup key lets one job in (exclusive), or one that has not
--         begun, if it passes on when its holder begins (short, stately; see enqueue).
create or replace function _apply_policy(
  target queue,
  dedup_mode text,
  dedup_for interval,
  inout dedup_key text,
  inout group_key text
)
language plpgsql
immutable
set search_path from current
as $$
begin
  if group_key is not null then
    raise exception 'the policy of the queue makes its groups'
      using errcode = '22023',
        detail = format('queue "%s", policy %s', target.name, target.policy),
        hint = 'Give a dedup_key instead: jobs with the same one belong together.';
  end if;
  dedup_key := coalesce(dedup_key, '');
  if _policy_serializes(target.policy) then
    group_key := dedup_key;
  end if;
  if target.policy = 'singleton' then
    if num_nonnulls(dedup_mode, dedup_for) > 0 then
      raise exception 'the policy of the queue lets all jobs in'
        using errcode = '22023',
          detail = format('queue "%s", policy singleton', target.name),
          hint = 'Leave out dedup_mode and dedup_for, or use policy stately.';
    end if;
    dedup_key := null;
  end if;
end
$$;

comment on function _apply_policy is
  'Dedup and group key of a job, as the policy of its queue makes them (22023). Private.';
