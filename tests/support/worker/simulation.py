"""Runs the polling of workers against a model of the server, on a simulated clock."""

import heapq
import math
import random
from collections import Counter, defaultdict
from datetime import timedelta
from itertools import count
from types import SimpleNamespace

from pgq_sql import Consumer
from pgq_sql.worker._core._allocation import Capacity
from pgq_sql.worker._core._messages import Poll
from pgq_sql.worker._core._poll_policy import NOTIFIED, NOTIFIED_OF_LATER
from pgq_sql.worker._core._polling import Queues
from pgq_sql.worker._runtime._timings import Timings

ACK = SimpleNamespace(verb="ack", job=SimpleNamespace(queue="q", group_key=None, parent_id=None))
DUE_SOON = 60.0
"""A producer also notifies for a delayed job that is due within this time."""
COMMIT_CHECK = 0.5
"""The longest wait that the server names while a producer is open."""


class Simulation:
    """The clock and the server. A statement takes `round_trip`, and acts at its start."""

    def __init__(self, *, workers=1, slots=4, queues=("q",), loss=0.0, round_trip=0.001):
        self.now = 0.0
        self.loss, self.round_trip = loss, round_trip
        self.is_blocked = False
        self.claim_commit = 0.0
        """The time for which other workers see a claimed job as due but locked."""
        self.has_limit_lock = False
        """Whether other claims get no job at all during that time."""
        self.counts = Counter()
        self.longest_wait = 0.0
        """The longest time for which a job was ready while one worker had a free slot."""
        self._jobs = defaultdict(list)
        self._open_producers = Counter()
        self._locked_until, self._running_until = Counter(), Counter()
        self._actions, self._order = [], count()
        self.workers = [SimulatedWorker(self, queues, slots) for _ in range(workers)]

    def after(self, seconds, action, *arguments):
        heapq.heappush(self._actions, (self.now + seconds, next(self._order), action, arguments))

    def run(self, seconds):
        """Advance the clock, and return the counts of that period."""
        end, before = self.now + seconds, self.counts.copy()
        while True:
            worker = min(self.workers, key=SimulatedWorker.next_turn)
            action_at = self._actions[0][0] if self._actions else math.inf
            self.now = max(self.now, min(worker.next_turn(), action_at, end))
            if self.now == end:
                return self.counts - before
            if action_at <= self.now:
                _, _, action, arguments = heapq.heappop(self._actions)
                action(*arguments)
            else:
                worker.turn()

    def enqueue(self, queue="q", delay=0.0, duration=0.005):
        heapq.heappush(self._jobs[queue], (self.now + delay, duration))
        if delay < DUE_SOON:
            self.notify(queue, NOTIFIED_OF_LATER if delay else NOTIFIED)

    def enqueue_in_transaction(self, queue, open_for):
        """Enqueue a job whose commit notifies only if a worker listens now."""
        self._open_producers[queue] += 1
        self.after(open_for, self._commit, queue, self.is_watched(queue))

    def _commit(self, queue, notifies):
        self._open_producers[queue] -= 1
        heapq.heappush(self._jobs[queue], (self.now, 0.005))
        if notifies:
            self.notify(queue, NOTIFIED)

    def advise(self, pause):
        for worker in self.workers:
            worker.queues.advise(list(worker.queues), pause)

    def is_watched(self, queue):
        return any(one.policy(queue).is_listening for one in self.workers)

    def notify(self, queue, reason):
        if self.is_watched(queue):
            self.counts["notifications"] += 1
            for worker in self.receivers():
                worker.queues.notify(self.now, [queue], reason)

    def receivers(self):
        return [one for one in self.workers if random.random() >= self.loss]

    def answer(self, request):
        jobs, taken = self._jobs[request.queue], []
        if request.n and self.has_limit_lock and self.now < self._locked_until[request.queue]:
            return Poll(request, [taken], outcome="blocked", awaits_commit=True)
        free_since = min(one.free_since for one in self.workers)
        while len(taken) < request.n and jobs and jobs[0][0] <= self.now and not self.is_blocked:
            due, duration = heapq.heappop(jobs)
            self.longest_wait = max(self.longest_wait, self.now - max(due, free_since))
            taken.append(duration)
        self.counts["jobs"] += len(taken)
        if taken:
            ends_at = self.now + self.round_trip + max(taken)
            self._running_until[request.queue] = max(self._running_until[request.queue], ends_at)
            self._locked_until[request.queue] = self.now + self.claim_commit
        due_in = max(jobs[0][0] - self.now, 0) if jobs else None
        if self._open_producers[request.queue] and (due_in is None or due_in > COMMIT_CHECK):
            due_in = COMMIT_CHECK
        if not request.n:
            has_running_job = self.now < self._running_until[request.queue]
            return Poll(request, due_in=0 if has_running_job else due_in, found=[request.queue])
        if request.has_backlog:
            return Poll(request, [taken])
        if due_in == 0:
            return Poll(request, [taken], outcome="blocked", awaits_commit=not self.is_blocked)
        if not taken and self.now < self._locked_until[request.queue]:
            return Poll(request, [taken], outcome="blocked", awaits_commit=True)
        return Poll(request, [taken], outcome="idle", due_in=due_in)


class SimulatedWorker:
    """The parts of the dispatcher and the listener that call `Queues`."""

    def __init__(self, server, queues, slots):
        options = SimpleNamespace(poll_interval=timedelta(seconds=5), timings=Timings())
        self.queues = Queues(dict.fromkeys(queues, Consumer(print)), options, None)
        self.free_since = 0.0
        self._server, self._free = server, slots
        self._settlements = []
        self._awaits_reply = False

    def policy(self, queue):
        return self.queues[queue].policy

    def next_turn(self):
        if self._awaits_reply or not self._free:
            return math.inf
        if self._settlements:
            return -math.inf
        return min(self.policy(name).poll_at() for name in self.queues)

    def turn(self):
        server = self._server
        requests = self.queues.plan(
            server.now, Capacity(self._free, self._free), self._settlements, may_finish=False
        )
        self._settlements, self._awaits_reply = [], True
        server.counts.update(statements=1, claims=sum(one.n > 0 for one in requests))
        polls = [server.answer(one) for one in requests]
        server.after(server.round_trip, self._receive, polls)

    def _receive(self, polls):
        server, self._awaits_reply = self._server, False
        for poll in polls:
            self.queues.record(server.now, poll)
            for duration in poll.jobs:
                self._free -= 1
                server.after(duration, self._finish)
        if not self._free:
            self.free_since = math.inf
        watched = {name for name in self.queues.watched() if not self.policy(name).advised_pause}
        for name in self.queues:
            if self.policy(name).is_listening != (name in watched):
                self.policy(name).set_listening(name in watched)
        for handover in self.queues.take_handovers(self._free > 0, has_transactions=True):
            for other in server.receivers():
                other.policy(handover.queue).receive_handover()
                if handover.leaves_jobs:
                    other.queues.notify(server.now, [handover.queue])

    def _finish(self):
        self._free += 1
        self.free_since = min(self.free_since, self._server.now)
        self._settlements.append(ACK)
