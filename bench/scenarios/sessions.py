"""Many sessions claim from one queue, and every claim is checked."""

from __future__ import annotations

import statistics
from dataclasses import dataclass

from bench.harness.contenders import OURS, sized
from bench.harness.result import Run
from bench.harness.scenario import Scenario, Size
from bench.harness.server import Server

# If two sessions claim the same job, one ack returns lost or gone. The resulting division by
# zero aborts pgbench and fails the run.
CHECKED = f"""
{OURS.claim.strip()} \\gset
select 1 / (count(*) = cardinality(:ids::bigint[]))::integer
from pgq_sql.ack_many(:ids, :tokens)
where outcome = 'acked';
"""

WARM_UP = 2
"""Seconds excluded from the result while the sessions plan their statements."""


@dataclass(frozen=True, kw_only=True)
class Sessions(Scenario):
    """Compares session counts. An error or a duplicate claim fails the run."""

    n: int
    backlog: int
    """Enough jobs for five seconds plus the warm-up."""
    sizes: tuple[int, ...] = (100, 8)
    figures: tuple[str, ...] = ("jobs_per_second", "errors", "double_claims")

    def round(self, server: Server, size: Size, _number: int, /) -> dict[str, Run]:
        """Measure each session count in its own database."""
        return {f"{clients} sessions": self._run(server, size, clients) for clients in self.sizes}

    def _run(self, server: Server, size: Size, clients: int) -> Run:
        warm_up = round(WARM_UP * size.scale)
        backlog = round(self.backlog * (size.seconds + warm_up) / 7)
        with server.fresh(OURS, backlog) as conn:
            server.settle(conn, OURS)
            done = server.pgbench(sized(CHECKED, self.n), clients, size.seconds + warm_up)
            row = conn.execute(
                "select count(*), count(*) filter (where token > 0) from pgq_sql.job"
            ).fetchone()
        assert row is not None
        left, claimed = int(str(row[0])), int(str(row[1]))
        if left == 0:
            raise RuntimeError("the backlog ran out")
        return Run(
            {
                # pgbench reports no per-second rates for a very short run.
                "jobs_per_second": statistics.fmean(
                    done.per_second[warm_up:] or [done.transactions / done.seconds]
                )
                * ((backlog - left) / done.transactions),
                # An error would have failed pgbench. Every claimed job must have been acked.
                "errors": 0,
                "double_claims": claimed,
            }
        )
