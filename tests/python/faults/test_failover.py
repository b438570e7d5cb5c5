"""A standby takes over: what it had is there, and workers go on by themselves.

Short runs: `make lab ARGS=failover` is the long one.
"""

from __future__ import annotations

import pytest

from harness.load.failover_run import Failovers
from support.fixtures import CHOICE
from support.private_server import PrivateServer, bindir_for


@pytest.mark.parametrize("synchronous", [True, False], ids=["synchronous", "asynchronous"])
def test_workers_go_on(request: pytest.FixtureRequest, synchronous: bool) -> None:
    bindir = bindir_for(request.config.stash[CHOICE])
    if bindir is None:
        pytest.skip("no server that could be killed")
    with PrivateServer(bindir) as private:
        failovers = Failovers(private, 1, synchronous=synchronous)
        failovers.run(1)

    assert not any(failovers.wrong.values()), failovers.wrong
    if synchronous:
        assert not any(failovers.forgotten.values()), failovers.forgotten
    else:
        assert failovers.forgotten["acknowledged jobs lost"] > 0
