"""Warns of failed jobs that lack the options of their task, as a job from SQL does."""

from __future__ import annotations

import logging
from collections.abc import Mapping, Sequence

from .._job._held_job import HeldJob
from .._options import FailureOptions
from .._runtime._log import log, log_job
from .._runtime._outage import one_line
from ._access import DatabaseAccess
from ._features import Feature

_STORED = """\
select id, options is not null, coalesce(options ?| array['on_failure', 'follow_up'], false)
from pg_catalog.unnest(%(ids)s::bigint[]) id, {schema}.get_job_options(id) options"""


class MissingOptions:
    """Compares failed jobs with their tasks, until it has warned once of each task."""

    def __init__(self, access: DatabaseAccess, tasks: Mapping[str, FailureOptions]) -> None:
        self._access, self._unreported = access, dict(tasks)

    def check(self, failures: Sequence[tuple[HeldJob, str]]) -> None:
        """Compare these jobs, each of which has the outcome retried or dead."""
        failures = [one for one in failures if one[0]._state.task in self._unreported]
        has_hook = self._read_hooks(failures)
        for job, _ in failures:
            if (task := self._unreported.get(job._state.task)) is None:
                continue
            lacking, unknown = [], list(task.others)
            if self._attempts_differ(job):
                lacking.append(f"max_attempts={task.max_attempts} (it has {job.max_attempts})")
            if task.has_on_failure and not has_hook.get(job.job_id):
                (lacking if job.job_id in has_hook else unknown).append("on_failure")
            if lacking:
                del self._unreported[job._state.task]
                log_job(
                    logging.WARNING,
                    job,
                    "the job lacks its task's %s%s. A producer that does not call the task, such as"
                    " one in SQL, must pass these options. Ignore this if using() has changed them",
                    " and ".join(lacking),
                    f", and may lack {', '.join(unknown)}" if unknown else "",
                )

    def _attempts_differ(self, job: HeldJob) -> bool:
        return self._unreported[job._state.task].max_attempts not in (None, job.max_attempts)

    def _read_hooks(self, failures: Sequence[tuple[HeldJob, str]]) -> dict[int, bool]:
        """Return by id whether a job has `on_failure`. Omit the jobs for which that is unknown."""
        # A claim does not return the option. An ordinary retry is not worth a further statement.
        outcomes = {
            job.job_id: outcome
            for job, outcome in failures
            if self._unreported[job._state.task].has_on_failure
            and (outcome == "dead" or self._attempts_differ(job))
        }
        if not outcomes or Feature.JOB_OPTIONS not in self._access.features:
            return {}
        try:
            with self._access.session() as session:
                rows = session.select(_STORED, ids=list(outcomes))
        except Exception as error:  # a diagnosis must not stop the worker
            log.debug("could not read the options of failed jobs: %s", one_line(error))
            return {}
        # A retried job may have finished since. A death with the option always leaves a record.
        return {one: has_hook for one, found, has_hook in rows if found or outcomes[one] == "dead"}
