-- _apply_policy: derives the dedup key and group key of a job from its queue's policy.
--
-- Raises: 22023 if group_key is given, or dedup_mode or dedup_for under the policy singleton.
-- Notes:  The policies are those of pg-boss. singleton, stately and exclusive use the key as a
--         group, so one job per key runs at a time, even after a retry or redrive. exclusive also
--         deduplicates against live jobs, short and stately against jobs not yet claimed.
--         Jobs without a dedup_key share the empty key, which callers cannot pass.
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
    raise exception 'group_key is not allowed with queue policy "%"', target.policy
      using errcode = '22023',
        detail = format('queue "%s"', target.name),
        hint = 'Use dedup_key, which selects the jobs that the policy applies to together.';
  end if;
  dedup_key := coalesce(dedup_key, '');
  if _policy_serializes(target.policy) then
    group_key := dedup_key;
  end if;
  if target.policy = 'singleton' then
    if num_nonnulls(dedup_mode, dedup_for) > 0 then
      raise exception 'dedup_mode and dedup_for are not allowed with queue policy "singleton"'
        using errcode = '22023',
          detail = format('queue "%s"', target.name),
          hint = 'Omit them, or use the policy stately.';
    end if;
    dedup_key := null;
  end if;
end
$$;
