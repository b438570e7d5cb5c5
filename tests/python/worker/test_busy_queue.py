"""The listener stops watching a busy queue, so that its producers send no notifications."""

import pytest

from pgq_sql import Consumer
from pgq_sql.worker._core._polling import QueuePoller


@pytest.mark.parametrize(
    ("jobs_per_poll", "watched"),
    [
        ([1, 1], True),
        ([1, 1, 1], False),
        pytest.param([1, 0, 1, 0, 1, 0], False, id="polls that come just before the next job"),
        pytest.param([1, 1, 1, 0, 0], True, id="the queue becomes idle"),
        pytest.param([1, 0, 0] * 5 + [1], True, id="occasional jobs"),
    ],
)
def test_watching(jobs_per_poll, watched):
    poller = QueuePoller("q", 5.0, Consumer(print))
    for jobs in jobs_per_poll:
        poller.end_poll(jobs, more=False, with_due_time=False, due_in=None)
    assert poller.watched is watched


def test_a_busy_queue_is_watched_during_the_pause_after_a_rejected_claim():
    poller = QueuePoller("q", 5.0, Consumer(print))
    for _ in range(3):
        poller.end_poll(1, more=False, with_due_time=False, due_in=None)
    poller.failed()
    assert poller.watched
