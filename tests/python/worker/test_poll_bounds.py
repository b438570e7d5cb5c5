"""The bounds on a worker's waits and statements, on a simulated clock. They are not promised."""

import random

import pytest

from pgq_sql.worker._core._poll_policy import NOTIFIED_OF_BLOCKED, Answer
from support.worker.simulation import Simulation

ROUND_TRIPS = 0.01
"""The time that a few statements add to a bound."""


@pytest.fixture(
    autouse=True,
    params=[0, *(pytest.param(n, marks=pytest.mark.lab) for n in range(1, 5))],
)
def seed(request):
    state = random.getstate()
    random.seed(request.param)
    yield
    random.setstate(state)


def offer(simulation, rate, seconds, queues=("q",), **job):
    for _ in range(int(rate * seconds)):
        at = random.uniform(0, seconds)
        simulation.after(at, lambda: simulation.enqueue(random.choice(queues), **job))
    return simulation.run(seconds)


@pytest.mark.parametrize(("loss", "bound"), [(0, 1), (0.1, 6.25), (0.6, 6.25), (1, 6.25)])
def test_a_ready_job_and_a_free_slot_meet(loss, bound):
    for _ in range(4):
        queues = "abc"[: random.randint(1, 3)]
        workers, slots = random.choice([1, 2, 5]), random.choice([1, 3, 16])
        simulation = Simulation(workers=workers, slots=slots, queues=queues, loss=loss)
        for _ in range(10):
            gap = random.choice([0, 0.001, 0.03, 0.5, 6])
            for _ in range(15):
                delay, duration = random.choice([0, 0, 0, 0.3, 20]), random.choice([0, 0.01, 2])
                simulation.enqueue(random.choice(queues), delay, duration)
                simulation.run(random.uniform(0, 2 * gap))
        simulation.run(330)

        assert simulation.counts["jobs"] == 150
        assert simulation.longest_wait <= bound + ROUND_TRIPS


@pytest.mark.parametrize("workers", [1, 8])
@pytest.mark.parametrize("is_delayed", [False, True])
def test_delayed_and_blocked_jobs_do_not_hold_up_a_ready_one(workers, is_delayed):
    simulation = Simulation(workers=workers)
    for _ in range(5):
        for _ in range(40):
            if is_delayed:
                simulation.enqueue(delay=30)
            else:
                simulation.notify("q", NOTIFIED_OF_BLOCKED)
            simulation.run(random.uniform(0, 0.1))
        simulation.enqueue()

    simulation.run(1)
    assert simulation.counts["jobs"] == 5
    assert simulation.longest_wait <= ROUND_TRIPS


@pytest.mark.parametrize("workers", [1, 3])
@pytest.mark.parametrize("queues", ["a", "abc"])
@pytest.mark.parametrize("is_during_backlog", [False, True])
def test_a_commit_without_a_notification_is_found_in_half_a_second(
    workers, queues, is_during_backlog
):
    for _ in range(10):
        simulation = Simulation(workers=workers, queues=queues)
        for _ in range(200 if is_during_backlog else 0):
            simulation.enqueue("a", duration=0.01)
        simulation.run(0.1 if is_during_backlog else simulation.round_trip / 2)
        assert not simulation.is_watched("a")

        simulation.enqueue_in_transaction("a", open_for=random.uniform(2, 30))
        simulation.run(1.9)
        simulation.longest_wait = 0

        assert simulation.run(40)["jobs"] == 1
        assert simulation.longest_wait <= 0.5 + ROUND_TRIPS


def test_a_full_worker_hands_over_to_deferring_ones():
    simulation = Simulation(workers=3, slots=3)
    offer(simulation, 5, 10, duration=0)
    simulation.run(0.1)
    simulation.longest_wait = 0

    for _ in range(9):
        simulation.enqueue(duration=60)
        assert simulation.run(0.1)["jobs"] == 1
    assert simulation.longest_wait <= ROUND_TRIPS


@pytest.mark.parametrize("is_blocked", [False, True])
def test_an_idle_or_blocked_queue_is_polled_once_per_interval(is_blocked):
    simulation = Simulation()
    simulation.is_blocked = is_blocked
    offer(simulation, random.choice([1, 50, 1000]), 1, duration=0)
    simulation.run(0.01)

    assert simulation.run(10)["statements"] <= 15
    assert 600 / 6.25 <= simulation.run(600)["statements"] <= 600 / 3.75


def test_empty_queues_share_their_statements():
    simulation = Simulation(queues=[f"q{n}" for n in range(30)])
    simulation.run(30)

    assert simulation.run(60)["statements"] <= 3 * 60 / 3.75


def test_queues_with_an_open_producer_share_their_statements():
    queues = [f"q{n}" for n in range(30)]
    simulation = Simulation(slots=1, queues=queues)
    for queue in queues:
        simulation.enqueue_in_transaction(queue, open_for=100)
    simulation.run(10)

    counts = simulation.run(10)
    assert counts["claims"] == 0
    assert counts["statements"] <= 3 * 10 / 0.5


def test_notifications_of_a_blocked_queue_cause_about_one_claim_per_second():
    simulation = Simulation()
    simulation.is_blocked = True
    offer(simulation, 100, 2)

    assert offer(simulation, 100, 20)["statements"] <= 20 / 0.75


def test_notifications_of_blocked_jobs_cause_about_one_claim_per_second():
    simulation = Simulation()
    simulation.run(10)
    for number in range(2000):
        simulation.after(number / 100, simulation.notify, "q", NOTIFIED_OF_BLOCKED)

    assert 19 <= simulation.run(20)["statements"] <= 21


def test_notifications_of_delayed_jobs_cause_twenty_claims_per_second_at_most():
    simulation = Simulation()
    offer(simulation, 200, 2, delay=30)

    assert offer(simulation, 200, 10, delay=30)["statements"] <= 10 * 20


@pytest.mark.parametrize("workers", [1, 8])
@pytest.mark.parametrize("has_delayed_job", [False, True])
def test_a_job_of_a_light_queue_costs_about_one_claim(workers, has_delayed_job):
    simulation = Simulation(workers=workers, slots=16)
    if has_delayed_job:
        simulation.enqueue(delay=50)
    offer(simulation, 50, 3)

    counts = offer(simulation, 50, 10)
    assert counts["claims"] <= 1.5 * counts["jobs"]


@pytest.mark.parametrize("claim_commit", [0, 0.005])
def test_a_lost_race_causes_no_series_of_polls(claim_commit):
    workers, queues = 8, [f"q{n}" for n in range(20)]
    simulation = Simulation(workers=workers, slots=8, queues=queues)
    simulation.claim_commit = claim_commit
    simulation.run(10)

    counts = offer(simulation, 5, 10, queues)
    assert counts["jobs"] >= 49
    assert counts["statements"] <= 1.7 * workers * counts["jobs"]


def test_the_losers_of_a_limit_lock_take_what_a_full_winner_leaves():
    simulation = Simulation(workers=4, slots=2)
    simulation.claim_commit, simulation.has_limit_lock = simulation.round_trip / 2, True
    simulation.run(20)
    for _ in range(8):
        simulation.enqueue(duration=60)

    assert simulation.run(0.1)["jobs"] == 8


def test_a_blocked_queue_beside_others_needs_one_statement_per_poll():
    simulation = Simulation(queues="ab")
    simulation.run(20)
    simulation.is_blocked = True
    simulation.enqueue("a")

    counts = simulation.run(1)
    assert counts["claims"] >= 5
    assert counts["statements"] <= counts["claims"] + 1


@pytest.mark.parametrize(("rate", "notifies"), [(200, True), (1000, False)])
def test_producers_send_at_most_400_notifications_a_second(rate, notifies):
    simulation = Simulation(slots=16)
    offer(simulation, rate, 0.5)

    notifications = offer(simulation, rate, 2)["notifications"] / 2
    assert notifications > 0.95 * rate if notifies else notifications <= 400


@pytest.mark.parametrize("workers", [1, 4])
@pytest.mark.parametrize("delay", [0, 30])
def test_under_contention_the_last_job_of_a_burst_needs_no_notification(workers, delay):
    simulation = Simulation(workers=workers, slots=16)
    offer(simulation, 100, 1, delay=delay)
    simulation.advise(0.01)
    simulation.run(0.1)
    simulation.longest_wait = 0

    assert offer(simulation, 300, 1, delay=delay)["notifications"] == 0
    simulation.run(0.1)
    assert simulation.run(2)["statements"] <= workers * 2 * 100
    simulation.enqueue()
    assert simulation.run(0.1)["jobs"] == 1
    assert simulation.longest_wait <= 0.01 + simulation.round_trip * 1.001

    simulation.advise(None)
    assert simulation.run(10)["statements"] <= workers * 15
    assert simulation.is_watched("q")


@pytest.fixture
def contended_fleet():
    simulation = Simulation(workers=16, slots=3, round_trip=0.004)
    simulation.claim_commit = 0.003
    offer(simulation, 5, 2, duration=0)
    simulation.advise(0.01)
    offer(simulation, 5, 4, duration=0)
    simulation.longest_wait = 0
    return simulation


def test_under_contention_a_full_winner_delays_no_job(contended_fleet):
    contended_fleet.run(0.1)
    for _ in range(9):
        contended_fleet.enqueue(duration=60)
        assert contended_fleet.run(0.1)["jobs"] == 1
    assert contended_fleet.longest_wait <= 0.01 + ROUND_TRIPS


def test_under_contention_the_losers_keep_the_advised_pause(contended_fleet):
    contended_fleet.run(5)
    for worker in contended_fleet.workers:
        assert worker.policy("q").poll_at() <= contended_fleet.now + 0.01


def test_under_contention_a_lone_worker_at_a_limit_keeps_the_advised_pause():
    simulation = Simulation()
    simulation.is_blocked = True
    offer(simulation, 20, 2)
    simulation.advise(0.01)
    simulation.run(5)
    simulation.is_blocked = False
    assert simulation.run(0.01 + ROUND_TRIPS)["jobs"]


def test_under_contention_a_locked_job_does_not_slow_a_lone_worker():
    simulation = Simulation()
    offer(simulation, 5, 2)
    simulation.advise(0.01)
    for _ in range(5):
        locked = Answer("blocked", awaits_commit=True)
        simulation.workers[0].policy("q").end_poll(simulation.now, locked, set())
        simulation.run(random.uniform(2, 3))
        simulation.enqueue()
        assert simulation.run(0.01 + ROUND_TRIPS)["jobs"] == 1
