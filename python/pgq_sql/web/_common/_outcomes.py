"""What an action did, and how a redirect carries that to the next page."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import get_args

from ..._sql_interface._action_outcomes import CHANGED, DEPENDENT_RESTORED
from ...words import State
from ._format import jobs

Outcome = tuple[str, int | None]
"""What happened, and the id of the job if there is one."""

_NAMED = 10
"""The number of jobs that a message names."""

_REASONS = {
    **{state: f"currently {state}" for state in get_args(State) if state not in CHANGED},
    "done": "already done",
    "already suspended": "already suspended",
    "already cancelled": "already cancelled",
    "has children": "its unfinished children must be cancelled with it",
    "parent ended": "the parent has ended",
    "duplicate": "a newer job has its dedup key or external id, or supersedes its tree",
    "queue dropped": "the queue was dropped",
    "too large": "the payload exceeds the max_payload of its queue",
    "invalid": "not a valid dead letter",
    "skipped": "no longer matching",
    "unconfirmed": "not part of the confirmation",
    "gone": "already ended",
}
_MESSAGES = {
    **{outcome: f"{{jobs}} {outcome}." for outcome in CHANGED},
    **{outcome: f"{{jobs}} unchanged: {reason}{{ids}}." for outcome, reason in _REASONS.items()},
    DEPENDENT_RESTORED: "{jobs} restored as well, to wait again{ids}.",
    "inserted": "{jobs} enqueued{ids}.",
    "existing": "No job enqueued: the dedup key or the queue's policy allows no second job{ids}.",
    "overlap": "No job enqueued: the previous job of the schedule is unfinished{ids}.",
    "still waiting": "The job still waits: only a signal or deadline ends a wait{ids}.",
    "signal delivered": "The signal was delivered{ids}.",
    "signal stored": "The signal was stored for a later wait{ids}.",
    "signal not awaited": "The signal was stored, but the job is waiting for another one{ids}.",
    "signal too late for wait": "The signal was stored, but its wait has timed out{ids}.",
    "signal too late for job": "The signal was stored, but the job is dead or has expired{ids}.",
    "signal duplicate": "No signal sent: the job already has a signal with this name{ids}.",
    "step reopened": "The step was reopened, and gets new attempts in the job's next run{ids}.",
    "step not failed": "Nothing was changed: the step has no failed attempts{ids}.",
    "limits changed": "The limits were changed.",
    "queue paused": "The queue was paused.",
    "queue resumed": "The queue was resumed.",
    "group paused": "The group was paused.",
    "pause not extended": "Nothing was changed: the group is already paused for at least as long.",
    "queue pause not extended": (
        "Nothing was changed: the queue is already paused for at least as long."
    ),
    "group resumed": "The group was resumed.",
    "group unblocked": "The group was unblocked.",
    "limit paused": "The limit was paused.",
    "limit pause not extended": (
        "Nothing was changed: the limit is already paused for at least as long."
    ),
    "limit resumed": "The limit was resumed.",
    "schedule paused": "The schedule was paused.",
    "schedule resumed": "The schedule was resumed.",
    "schedule deleted": "The schedule was deleted.",
    "schedule not dormant": "Nothing was changed: the schedule is declared again, or is gone.",
    "listed": "The list follows the last {jobs}.",
    "no change": "Nothing was changed.",
}


@dataclass(frozen=True)
class Result:
    """An applied action: its object as the log names it, its outcomes, and the page to show."""

    subject: Mapping[str, object]
    outcomes: Sequence[Outcome]
    path: str
    parameters: Mapping[str, object] = field(default_factory=dict)
    note: str | None = None
    """A summary that concerns the page and not the action, so the log omits it."""

    def shown(self) -> list[str]:
        """Return the summaries of the outcomes that have a message."""
        texts = summaries(one for one in self.outcomes if one[0] in _MESSAGES)
        return [*texts, self.note] if self.note else texts


def unchanged_in(state: str) -> str:
    """Return the outcome for a job whose state does not allow an action."""
    return f"already {state}" if state in CHANGED else state


def summaries(outcomes: Iterable[Outcome], named: int = _NAMED) -> list[str]:
    """Return a text such as "2 running #4 #7" for each outcome."""
    groups: dict[str, list[int | None]] = defaultdict(list)
    for outcome, job_id in outcomes:
        groups[outcome].append(job_id)
    return [
        f"{len(ids)} {outcome}" + "".join(f" #{one}" for one in ids[:named] if one is not None)
        for outcome, ids in groups.items()
    ]


def messages(texts: Iterable[str]) -> Iterator[str]:
    """Turn summaries into sentences. Ignore other text, so that a link cannot supply a message."""
    for text in texts:
        found = re.fullmatch(r"([0-9]{1,9}) ([a-z ]+)((?: #[0-9]{1,19})*)", text)
        if found and found[2] in _MESSAGES:
            count, ids = int(found[1]), found[3].split()
            named = f" ({', '.join(ids)}{', …' if count > len(ids) else ''})" if ids else ""
            yield _MESSAGES[found[2]].format(jobs=jobs(count), ids=named)
