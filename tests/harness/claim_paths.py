"""The paths by which a claim chooses and leases jobs, and a count of the leases on each.

`observe` adds a trigger that records the paths of each lease in the claim's transaction. The counts
therefore survive a crash, and omit empty claims and those that were rolled back. A lease can lie on
several paths, such as "round robin" and "queue limits".
"""

import re
from collections import Counter
from collections.abc import Iterable

import psycopg

from support.schema.injection import inject, trigger, wrap


def _ran(function: str) -> str:
    """The function ran for this lease: in its round, or before the statement of a plain claim."""
    return f"strpos(ran, ' {function} ') > 0"


def _within(function: str) -> str:
    """The function is on the call stack of the leasing statement."""
    return f"strpos(stack, '{function}(text') > 0"


# The first frame of the stack is the trigger, and the second has the leasing statement.
_PLAIN = r"strpos(split_part(stack, E'\nPL/pgSQL function ', 2), '_run_claim(text') > 0"
_GROUPED = "new.group_key is not null"
# Group limits and claim_group also call the functions that select the jobs of a group.
_IN_ORDER = (
    f"{_GROUPED} and {_ran('_scan_by_run_time')}"
    f" and not {_ran('_next_within_limits')} and not {_ran('_choose_batch')}"
)
# A job that others only wait for is linked too, but no claim has to evaluate it.
_EVALUATED = "new.linked and exists (select from link l where l.job_id = new.id)"

PATHS = {
    "plain": _PLAIN,
    "groups with one slot": f"{_IN_ORDER} and {_ran('_first_in_groups')}",
    "groups with several slots": f"{_IN_ORDER} and not {_ran('_first_in_groups')}",
    "ungrouped jobs in rounds": f"{_within('_lease_in_rounds')} and not {_GROUPED}",
    "widened scan": "strpos(ran, ' widened ') > 0",
    "round robin": f"{_GROUPED} and {_ran('_scan_in_turn')}",
    "group batch": f"{_GROUPED} and {_ran('_choose_batch')}",
    "ungrouped batch": f"not {_GROUPED} and {_ran('_choose_batch')}",
    "group limits": f"{_GROUPED} and {_ran('_next_within_limits')}",
    "queue limits": _within("_claim_under_limits"),
    "named limits": _ran("_admit_candidates"),
    "plain with dependencies": f"{_PLAIN} and {_EVALUATED}",
    "groups with dependencies": f"{_GROUPED} and {_EVALUATED}",
    "run limit": "exists (select from run_limit r where r.job_id = new.id and r.token = new.token)",
    "plain with max_bytes": f"{_PLAIN} and {_ran('_count_within_bytes')}",
    "rounds with max_bytes": _ran("_trim_to_bytes"),
    "after suspects": _within("_claim_after_suspects"),
    "queue list": _within("_claim_from_queues"),
    "pop": _within("pop"),
}
"""The condition under which a lease lies on each path. `new` is the row of the leased job."""

_SETTING = "test.claim_functions"
_RAN = f"coalesce(current_setting('{_SETTING}', true), '')"
_STARTS = {
    "_begin_claim": "' '",
    "_scan_by_run_time": "' _scan_by_run_time ' || case when $4 > 2 then 'widened ' else '' end",
    "_scan_in_turn": "' _scan_in_turn '",
}
"""The functions that begin a claim or a round, and the value with which they restart `ran`."""


def observe(dsn: str) -> None:
    """Makes a database with the schema record the paths of its leases."""
    named = set(re.findall(r"ran, ' (_\w+) '", " ".join(PATHS.values())))
    values = {function: f"{_RAN} || '{function} '" for function in sorted(named)} | _STARTS
    cases = ", ".join(
        f"case when {condition} then '{path}' end" for path, condition in PATHS.items()
    )
    record = f"""
        declare stack text; ran text := {_RAN};
        begin
          get diagnostics stack = pg_context;
          insert into claim_paths.lease values (new.id, array_remove(array[{cases}], null));
        end;"""
    with psycopg.connect(dsn, autocommit=True) as conn:
        conn.execute("create schema claim_paths")
        conn.execute("create table claim_paths.lease (job_id bigint, paths text[])")
        inject(
            conn,
            *(
                wrap(function, before=f"perform set_config('{_SETTING}', {value}, true);")
                for function, value in values.items()
            ),
            trigger(
                "after update on job",
                record,
                when="old.lease_until is null and new.lease_until is not null",
            ),
        )


def leases(dsn: str) -> Counter[str]:
    """Returns the number of committed leases on each path since `observe`."""
    query = "select path, count(*) from claim_paths.lease, unnest(paths) path group by path"
    with psycopg.connect(dsn) as conn:
        return Counter(dict(conn.execute(query).fetchall()))


def unreached(counts: Counter[str], required: Iterable[str] = PATHS) -> list[str]:
    """Returns a message for each required path that has no lease."""
    return [f'the claim path "{path}" was never reached' for path in required if not counts[path]]
