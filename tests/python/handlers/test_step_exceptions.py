"""The exception of a step's function reaches the handler unchanged."""

import pytest

from support.worker.modes import MODES


def exhausted(*_):
    return next(iter([]))


def catch(job, method):
    try:
        getattr(job, method)("next", exhausted)
    except Exception as error:
        return type(error).__name__
    return "nothing"


# A plain handler of an async mode has only steps that are coroutines.
@pytest.mark.parametrize("mode", [one for one in MODES if one.typed == one.is_async], ids=str)
def test_stop_iteration_of_a_synchronous_step(mode, client):
    jobs = [mode.enqueue(client, catch, method) for method in ("step", "transactional_step")]
    mode.run(client)
    assert [client.wait(job_id, 0) for job_id in jobs] == ["StopIteration"] * 2
