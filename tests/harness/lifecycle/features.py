"""The features of the matrix. Each sets up the job "x", and checks its guarantees afterwards."""

from datetime import UTC, datetime

from harness.lifecycle.cell import AMOUNT, BACKOFF, DAY, HOUR, LEASE, LIMIT, MINUTE, SECOND
from pgq_sql import UNLIMITED

GROUP_SETTINGS = "select from pgq_sql.group_settings where queue = %s"


class Feature:
    """`queue` has arguments and options of create_queue, and `job` those of enqueue."""

    lease = LEASE
    links = ()
    """The arguments of enqueue that the hooks pass, because their values are job ids."""
    replace_outcome = "replaced"
    """The outcome of an enqueue that tries to replace the job, or None if it is rejected."""
    rest_of_batch = ""
    """The payloads that claim_group returns after the job."""
    waits = False
    """The job waits for a signal."""

    def __init__(self, queue=None, **job):
        self.queue, self.job = queue or {}, job

    def due(self, enqueued_at):
        return enqueued_at

    def due_after_expiry(self, _swept_at):
        return None

    def restore_outcome(self, _cell):
        return "restored"

    def before_enqueue(self, cell):
        """Add the jobs that the job refers to."""

    def after_enqueue(self, cell):
        """Add the jobs that follow the job."""

    def before_claim(self, cell):
        """Make the job ready."""

    def check(self, cell, expected):
        assert cell.run_rounds() == "x" * expected.live


class Settings(Feature):
    """Every value stays with its job or queue."""

    def check(self, cell, expected):
        (queue,) = cell.rows("select * from pgq_sql.queues where queue = %s", cell.q)
        for name in self.queue.keys() - {"options"}:
            assert getattr(queue, name) == self.queue[name], name
        if expected.live:
            job = cell.client.get_job(cell.job().job_id)
            assert {name: getattr(job, name) for name in self.job} == {
                name: cell.options[name] for name in self.job
            }
        super().check(cell, expected)


class Scheduled(Feature):
    """A job that is not due does not start, and does not delay its group."""

    def due(self, enqueued_at):
        return self.job.get("run_at") or enqueued_at + self.job["delay"]

    def before_claim(self, cell):
        assert cell.client.promote(cell.job().job_id) == "promoted"
        cell.expected.run_at = cell.now

    def check(self, cell, expected):
        cell.add("a", group_key=self.job.get("group_key"))
        if not expected.live:
            assert cell.run_rounds() == "a"
        elif expected.run_at is None or expected.run_at <= cell.now + BACKOFF:
            in_group = "a x" if expected.left_its_position else "x a"
            assert cell.run_rounds() in ([in_group] if "group_key" in self.job else ["xa", "ax"])
        else:
            assert (cell.run_rounds(), cell.state()) == ("a", "scheduled")


class Delayed(Feature):
    """The job has run, and is due again in a day. It keeps that time, and starts then."""

    def __init__(self, how, queue=None, **job):
        super().__init__(queue, **job)
        self.how = how

    def after_enqueue(self, cell):
        client, expected = cell.client, cell.expected
        (job,) = client.claim(cell.q, "worker")
        if self.how == "retry":
            assert client.retry(job.job_id, job.token, "failure", delay=DAY) == "retried"
            expected.attempt, expected.failed_at = 1, [cell.now]
        elif self.how == "release":
            assert client.release(job.job_id, job.token, delay=DAY) == "released"
        else:
            assert client.release(job.job_id, job.token) == "released"
            assert client.reschedule(job.job_id, delay=DAY) == "rescheduled"
        expected.run_at = cell.now + DAY

    def before_claim(self, cell):
        assert cell.client.promote(cell.job().job_id) == "promoted"
        cell.expected.run_at = cell.now

    def check(self, cell, expected):
        if expected.live:
            cell.advance(max(expected.run_at or cell.now, cell.now) - cell.now)
        assert cell.run_round() == ["x"] * expected.live


class Expiring(Feature):
    """The deadline restarts with the job, and otherwise stays."""

    def check(self, cell, expected):
        if expected.live:
            returned = expected.fate in ("restored", "redriven")
            start = expected.fate_at if returned else expected.enqueued_at
            if expected.rescheduled:
                start = expected.run_at
            assert cell.job().expires_at == start + HOUR
            cell.advance(start + HOUR - cell.now)
            assert cell.run_round() == []
            cell.client.sweep()
            assert (cell.state(), cell.job().reason) == ("dead", "expired")


class InitialState(Feature):
    """A job from another system is suspended, has used attempts and has children that ended."""

    replace_outcome = "inserted"

    def before_claim(self, cell):
        assert cell.client.resume(cell.job().job_id) == "resumed"
        cell.expected.run_at = None

    def restore_outcome(self, cell):
        # The job is suspended until its first claim, and a restore keeps that.
        return "restored" if cell.expected.claims else "suspended"

    def check(self, cell, expected):
        if expected.live:
            job_id = cell.job().job_id
            results = [each.result for each in cell.client.child_results(job_id)]
            assert results == [7] + ["result"] * expected.had_child
            if not (expected.claims or expected.fate == "redriven"):
                assert cell.run_rounds() == ""
                assert cell.client.resume(job_id) == "resumed"
        super().check(cell, expected)


class Group(Feature):
    """The jobs a, b and c follow the job in its group, and start in order, `limit` at a time."""

    rest_of_batch = "abc"

    def __init__(self, limit, queue=None, **job):
        super().__init__(queue, **job)
        self.limit = limit

    def after_enqueue(self, cell):
        for payload in "abc":
            assert cell.add(payload, **self.job) == "inserted"

    def order(self, expected):
        delayed = expected.waited or (expected.backed_off and expected.live)
        rejoined = expected.left_its_position or (delayed and self.limit > 1)
        if expected.fate in ("removed", "restored") or rejoined:
            return "abcx" * expected.live
        return "x" * expected.live + "abc"

    def check(self, cell, expected):
        if expected.parked_on_child and expected.claims:
            # The job gave up its slot after it had started, so it can run at any position.
            order = cell.run_rounds().replace(" ", "")
            assert (order.count("x"), order.replace("x", "")) == (1, "abc")
            return
        order = self.order(expected)
        rounds = [order[start : start + self.limit] for start in range(0, len(order), self.limit)]
        assert list(map(sorted, cell.run_rounds().split())) == list(map(sorted, rounds))


class Backlog(Group):
    """The job waits behind "p", which holds the slot of the group until its retry."""

    def before_enqueue(self, cell):
        cell.add("p", **self.job)
        (job,) = cell.client.claim(cell.q, "worker")
        cell.client.retry(job.job_id, job.token, delay=DAY)

    def after_enqueue(self, cell):
        super().after_enqueue(cell)
        assert (cell.run_round(), cell.state()) == ([], "waiting")

    def before_claim(self, cell):
        assert cell.run_round() == []
        cell.client.promote(cell.job("p").job_id)
        assert cell.run_round() == ["p"]

    def check(self, cell, expected):
        if not expected.claims and expected.fate != "removed":
            self.before_claim(cell)
        super().check(cell, expected)


class Singleton(Group):
    replace_outcome = None


class Blocking(Group):
    """A dead job stops its group until it is unblocked."""

    def check(self, cell, expected):
        blocked = [each.job_id for each in cell.client.blocked_groups() if each.queue == cell.q]
        assert blocked == ([cell.job().job_id] if expected.fate == "dead" else [])
        if blocked:
            assert {one.reason for one in cell.client.largest_groups(cell.q)} <= {"blocked group"}
            assert cell.run_rounds() == ""
            assert cell.client.unblock_group(cell.q, "g") == 1
        super().check(cell, expected)


class Held(Group):
    """The group is paused, and a claim has postponed the job. It starts when the pause ends."""

    def hold(self, cell):
        assert cell.client.pause_group(cell.q, "g")

    def lift(self, cell):
        assert cell.client.resume_group(cell.q, "g")

    def after_enqueue(self, cell):
        super().after_enqueue(cell)
        self.hold(cell)
        assert (cell.run_round(), cell.state("c")) == ([], "waiting")

    def before_claim(self, cell):
        assert cell.run_round() == []
        self.lift(cell)

    def check(self, cell, expected):
        if not expected.claims and cell.rows(GROUP_SETTINGS, cell.q):
            self.before_claim(cell)
        else:
            assert expected.claims or expected.fate == "removed"
        super().check(cell, expected)


class ParkedInHeld(Held):
    """The job is parked behind the postponed job "p"."""

    def before_enqueue(self, cell):
        cell.add("p", **self.job)

    def before_claim(self, cell):
        super().before_claim(cell)
        if cell.job("p"):
            assert cell.run_round() == ["p"]


class Exhausted(Held):
    """The job "p" has used the rate of the group. The job starts when the group is exempted."""

    def before_enqueue(self, cell):
        cell.add("p", **self.job)
        assert cell.run_round() == ["p"]

    def hold(self, cell):
        assert cell.client.set_group_limits(cell.q, "g", rate_interval=DAY)

    def lift(self, cell):
        assert cell.client.set_group_limits(cell.q, "g", rate_limit=UNLIMITED)

    def check(self, cell, expected):
        if not cell.rows(GROUP_SETTINGS, cell.q):  # The queue was dropped.
            assert (expected.fate, cell.run_rounds()) == ("removed", "")
        else:
            super().check(cell, expected)


class OwnLimit(Group):
    """The group has more slots than the queue's group_limit."""

    def before_enqueue(self, cell):
        assert cell.client.set_group_limits(cell.q, "g", group_limit=self.limit)


class Limited(Feature):
    """The queue starts one job at a time."""

    def after_enqueue(self, cell):
        cell.add("a")

    def check(self, cell, expected):
        payloads = "" if expected.fate == "removed" else "a" + "x" * expected.live
        assert sorted(cell.run_rounds().split()) == list(payloads)


class RateLimited(Feature):
    """The queue starts one job in an hour."""

    def check(self, cell, expected):
        cell.add("a")
        cell.add("b")
        recreated = expected.copied or expected.fate == "removed"
        assert len(cell.run_rounds()) == (recreated or not expected.claims)


class Costly(Feature):
    """Each claim of the job is charged its cost, and nothing is refunded."""

    cost = 7

    def __init__(self, queue=None, **job):
        queue = (queue or {}) | {"options": {"limits": [LIMIT]}}
        super().__init__(queue, headers={"cost": {LIMIT: self.cost}}, **job)

    def used(self, cell):
        return cell.rows("select used from pgq_sql.named_limits where name = %s", LIMIT)[0].used

    def check(self, cell, expected):
        before = self.used(cell)
        assert before % AMOUNT == self.cost * expected.claims
        super().check(cell, expected)
        assert self.used(cell) - before == self.cost * expected.live


class InLine(Costly):
    """The job "p" has used the named limit, so the job waits in its line until it is raised."""

    def before_enqueue(self, cell):
        cell.add("p", headers={"cost": {LIMIT: AMOUNT}})
        assert cell.run_round() == ["p"]

    def after_enqueue(self, cell):
        assert cell.run_round() == []
        assert cell.rows("select waiting from pgq_sql.named_limits") == [([cell.q],)]

    def before_claim(self, cell):
        cell.rows("select pgq_sql.set_limit(%s, %s, %s)", LIMIT, 2 * AMOUNT, DAY)

    def check(self, cell, expected):
        if not expected.claims:
            assert cell.run_rounds() == ""
            self.before_claim(cell)
        super().check(cell, expected)


class LimitPaused(Costly):
    """The job starts when its named limit is resumed."""

    def after_enqueue(self, cell):
        cell.rows("select pgq_sql.pause_limit(%s)", LIMIT)
        assert cell.run_round() == []

    def before_claim(self, cell):
        cell.rows("select pgq_sql.pause_limit(%s, '0')", LIMIT)

    def check(self, cell, expected):
        if not expected.claims:
            assert cell.run_rounds() == ""
            self.before_claim(cell)
        super().check(cell, expected)


class Key(Feature):
    """A live job holds its dedup key, unless it was redriven."""

    def held(self, expected):
        return expected.live and expected.fate != "redriven" and not expected.key_released

    def until(self, _expected):
        return None

    def check(self, cell, expected):
        query = "select job_id, until from pgq_sql.dedup_keys where queue = %s"
        keys = cell.rows(query, cell.q)
        assert [key.until for key in keys] == [self.until(expected)] * self.held(expected)
        if keys and expected.live:
            assert keys[0].job_id == cell.job().job_id
        outcome = cell.add("a", dedup_key="k")
        assert outcome == ("existing" if self.held(expected) else "inserted")


class Window(Key):
    """The key outlasts the job, unless the job is cancelled or removed."""

    def held(self, expected):
        return expected.fate not in ("cancelled", "removed") and not expected.key_released

    def until(self, expected):
        if expected.fate == "restored":
            return None
        if "dedup_aligned" in self.job:
            return (self.started + DAY).replace(hour=0) + self.job["dedup_offset"]
        return self.started + HOUR

    def before_enqueue(self, cell):
        """Start at noon, far from the end of an aligned window."""
        cell.advance(DAY - (cell.now - datetime(2000, 1, 1, 12, tzinfo=UTC)) % DAY)
        self.started = cell.now


class Debounced(Key):
    def due(self, enqueued_at):
        return enqueued_at + self.job["dedup_for"]

    def before_claim(self, cell):
        cell.advance(cell.expected.run_at - cell.now)


class Policy(Feature):
    """The policy decides whether a second job is accepted, and whether it runs with the first."""

    def check(self, cell, expected):
        policy, started = self.queue["policy"], expected.claims and not expected.restarted
        held = expected.live and expected.fate != "redriven" and not expected.key_released
        if policy != "exclusive" and started:
            held = False
        assert cell.add("a", **self.job) == ("existing" if held else "inserted")
        order = "x" * expected.live + "a" * (not held)
        if policy == "short":
            assert sorted(cell.run_rounds()) == sorted(order)
        else:
            assert cell.run_rounds() == " ".join(order)


class ExternalId(Feature):
    """The id names the job while it is stored. It is free afterwards, and after a cancel."""

    def check(self, cell, expected):
        stored = cell.job() or cell.letter()
        found = cell.client.get_job_by_external_id(cell.q, "e")
        assert getattr(found, "job_id", None) == getattr(stored, "job_id", None)
        is_taken = stored and expected.fate != "cancelled"
        assert cell.add("a", external_id="e") == ("existing" if is_taken else "inserted")
        if expected.fate == "dead":
            assert bool(cell.letter()) == ("dead_letter_queue" in self.queue)


class Awaited(Feature):
    """The job "w" waits for the job, as its parent or by a dependency."""

    def __init__(self, link, on_dead):
        super().__init__()
        self.link, self.on_dead, self.links = link, on_dead, {link, "on_dead"}

    def before_enqueue(self, cell):
        if self.link == "parent_id":
            parent = cell.client.enqueue(cell.side, "w", on_dead=self.on_dead)
            cell.options["parent_id"] = parent.job_id

    def after_enqueue(self, cell):
        if self.link == "depends_on":
            awaited = [cell.job().job_id]
            cell.client.enqueue(cell.side, "w", depends_on=awaited, on_dead=self.on_dead)

    def check(self, cell, expected):
        if expected.live:
            assert cell.run_round(cell.side) == []
            assert (cell.state("w"), cell.job("w").waits_for) == ("waiting", cell.job().job_id)
            assert cell.run_rounds() == "x"
        if expected.whole_tree and self.link == "parent_id":
            assert cell.state("w") is None
            return
        succeeded = expected.live or expected.fate == "done"
        if succeeded and self.link == "parent_id":
            results = cell.client.child_results(cell.job("w").job_id)
            assert [each.outcome for each in results] == ["acked"]
        runs = succeeded or self.on_dead == "run"
        assert cell.run_round(cell.side) == ["w"] * runs
        assert cell.state("w") == (None if runs else "suspended")


class Waiting(Feature):
    """The job waits for the job "w", which is its child or a dependency."""

    def __init__(self, link):
        super().__init__()
        self.link, self.links = link, {link}
        self.replace_outcome = "inserted" if link == "parent_id" else "replaced"

    def before_enqueue(self, cell):
        if self.link == "depends_on":
            cell.options["depends_on"] = [cell.client.enqueue(cell.side, "w").job_id]

    def after_enqueue(self, cell):
        if self.link == "parent_id":
            cell.client.enqueue(cell.side, "w", parent_id=cell.job().job_id)

    def before_claim(self, cell):
        assert cell.run_round() == []
        assert cell.run_round(cell.side) == ["w"]

    def restore_outcome(self, cell):
        # The child is cancelled with the job, and its queue keeps no history.
        return "suspended" if self.link == "parent_id" and not cell.expected.claims else "restored"

    def check(self, cell, expected):
        if expected.fate == "restored" and self.restore_outcome(cell) == "suspended":
            assert cell.run_rounds() == ""
            assert cell.client.resume(cell.job().job_id) == "resumed"
        elif expected.live and not expected.claims:
            assert cell.run_rounds() == ""
            assert cell.run_round(cell.side) == ["w"]
        elif self.link == "parent_id" and not expected.claims:
            child = {"dead": "dead", "cancelled": None, "removed": "ready"}[expected.fate]
            assert cell.state("w") == child
        super().check(cell, expected)


class RunLimit(Feature):
    """No lease outlasts the limit, and a job that reaches it waits for its backoff."""

    lease = 20 * SECOND

    def due_after_expiry(self, swept_at):
        return swept_at + BACKOFF

    def check(self, cell, expected):
        if expected.lease_expired:
            assert "max_run_time" in cell.job().last_error
        cell.advance(MINUTE)
        jobs = cell.client.claim(cell.q, "worker")
        assert [job.lease_until for job in jobs] == [cell.now + self.lease] * expected.live
        for job in jobs:
            beat = cell.client.heartbeat(job.job_id, job.token, extend=HOUR)
            assert beat.lease_until == job.lease_until


class Crashed(Feature):
    """The leases of the job and of "a" have expired three times, so a worker gets only one."""

    def after_enqueue(self, cell):
        cell.add("a")
        for _ in range(3):
            first, _ = cell.client.claim(cell.q, "crashes", 2)
            cell.advance(LEASE + SECOND)
            cell.client.sweep_queue(cell.q)
            cell.expected.failed_at.append(first.lease_until)
        cell.expected.attempt, cell.expected.run_at = 3, cell.job().run_at

    def check(self, cell, expected):
        cell.advance(MINUTE)
        claimed = sorted(job.payload for job in cell.client.claim(cell.q, "worker", 2))
        failed = len(expected.failed_at) > 3 and not expected.lease_expired
        if expected.fate == "kept" and not (failed or expected.copied or expected.cleared):
            assert len(claimed) == 1
        else:
            assert claimed == ["a"] * (expected.fate != "removed") + ["x"] * expected.live


class Retained(Feature):
    """A job that has ended stays for an hour."""

    def check(self, cell, expected):
        if expected.live:
            assert cell.run_rounds() == "x"
        if (job := cell.job()) and (job.state != "dead" or "keep_dead" in self.queue):
            for offset, stored in ((-SECOND, True), (MINUTE, False)):
                cell.advance(job.ended_at + HOUR + offset - cell.now)
                cell.client.sweep_queue(cell.q)
                assert bool(cell.job()) == stored


class DeadRetained(Feature):
    """The job stays dead for its own keep_dead, whenever it dies."""

    def check(self, cell, expected):
        if expected.live:
            cell.advance(MINUTE)
            (job,) = cell.client.claim(cell.q, "worker")
            cell.client.dead_letter(job.job_id, job.token, "failed")
        if (job := cell.job()) and job.state == "dead":
            for offset, stored in ((-SECOND, True), (SECOND, False)):
                cell.advance(job.ended_at + self.job["keep_dead"] + offset - cell.now)
                cell.client.sweep_queue(cell.q)
                assert bool(cell.job()) == stored


class Hooked(Feature):
    """The job enqueues one follow-up job, whenever it dies."""

    def before_enqueue(self, cell):
        cell.options["options"] = {"on_failure": {"queue": cell.side}}

    def check(self, cell, expected):
        def follow_ups():
            query = "select from pgq_sql.jobs where queue = %s and payload ? 'failure'"
            return len(cell.rows(query, cell.side))

        before = follow_ups()
        assert before == (expected.fate in ("dead", "redriven"))
        if expected.live:
            cell.advance(MINUTE)
            (job,) = cell.client.claim(cell.q, "worker")
            cell.client.dead_letter(job.job_id, job.token, "failed")
            assert follow_ups() == before + 1


class Stepped(Feature):
    """A saved step stays with the job, even if the job is replaced."""

    def after_enqueue(self, cell):
        (job,) = cell.client.claim(cell.q, "worker")
        for name in ("charge", "ship"):
            cell.client.save_step(job.job_id, job.token, name, {name: None})
        self.leave(cell, job)
        cell.expected.run_at = cell.job().run_at

    def leave(self, cell, job):
        assert cell.client.release(job.job_id, job.token) == "released"

    def check(self, cell, expected):
        if letter := cell.letter():
            assert cell.client.get_steps(letter.job_id) == []
        elif job := cell.job():
            steps = {step.name: step.value for step in cell.client.get_steps(job.job_id)}
            for name in ("charge", "ship"):
                assert steps.get(name) == (None if expected.fate == "replaced" else {name: None})
        super().check(cell, expected)


class Signalled(Feature):
    """A signal that precedes its wait stays with the job, even if the job is replaced."""

    def after_enqueue(self, cell):
        assert cell.client.signal(cell.job().job_id, "approval", [None]) == "stored"

    def check(self, cell, expected):
        if expected.live:
            cell.advance(MINUTE)
            (job,) = cell.client.claim(cell.q, "worker")
            query = "select outcome, value from pgq_sql.wait_for(%s, %s, 'approval', '0')"
            assert cell.rows(query, job.job_id, job.token) == [("signalled", [None])]


class WaitingForSignal(Stepped):
    """The job wakes on its signal. A replacement does not wait."""

    waits = True

    def leave(self, cell, job):
        assert cell.client.wait_for(job.job_id, job.token, "approval").outcome == "waiting"

    def before_claim(self, cell):
        assert cell.client.promote(cell.job().job_id) == "promoted"
        cell.expected.run_at = cell.now

    def check(self, cell, expected):
        if expected.live and expected.fate != "replaced":
            assert cell.client.signal(cell.job().job_id, "approval", 7) == "delivered"
            (job,) = cell.client.claim(cell.q, "worker")
            wait = cell.client.wait_for(job.job_id, job.token, "approval")
            assert (wait.outcome, wait.value) == ("signalled", 7)
            super().leave(cell, job)
        super().check(cell, expected)


FEATURES = {
    "plain": Feature(),
    "settings": Settings(
        {"notify": False, "max_payload": 5000, "retry_factor": 3, "retry_max_delay": HOUR}
        | {"options": {"max_backlog": 100, "max_crashes": 6}},
        priority=5,
        headers={"h": 1},
        max_attempts=7,
        visibility_timeout=LEASE,
        retry_backoff="linear",
        retry_factor=4,
        retry_delay=BACKOFF,
        retry_max_delay=DAY,
        retry_jitter=(1, 1),
    ),
    "run_at": Scheduled(run_at=datetime(2200, 1, 1, tzinfo=UTC)),
    "delay in a group": Scheduled(delay=DAY, group_key="g"),
    "backoff": Delayed("retry"),
    "backoff in a group": Delayed("retry", group_key="g"),
    "backoff in a group of 3": Delayed("retry", {"group_limit": 3}, group_key="g"),
    "released with a delay": Delayed("release"),
    "released with a delay in a group": Delayed("release", group_key="g"),
    "rescheduled in a group": Delayed("reschedule", group_key="g"),
    "job expiry": Expiring(expires_in=HOUR),
    "queue expiry": Expiring({"expires_in": HOUR}),
    "initial state": InitialState(
        suspended=True,
        attempt=2,
        last_error="earlier",
        child_results=[{"outcome": "acked", "result": 7}],
    ),
    "group of 1": Group(1, group_key="g"),
    "group of 3": Group(3, {"group_limit": 3}, group_key="g"),
    "group backlog": Backlog(1, group_key="g"),
    "postponed": Held(1, group_key="g"),
    "parked in a paused group": ParkedInHeld(1, group_key="g"),
    "exhausted group": Exhausted(
        1, {"options": {"group_rate_limit": 1, "group_rate_interval": "1 h"}}, group_key="g"
    ),
    "own group limit": OwnLimit(3, group_key="g"),
    "round robin": Group(1, {"options": {"group_order": "round_robin"}}, group_key="g"),
    "blocking": Blocking(1, {"dead_group": "block"}, group_key="g"),
    "max_running": Limited({"max_running": 1}),
    "rate limit": RateLimited({"rate_limit": 1, "rate_interval": HOUR}),
    "cost": Costly(),
    "cost in a group": Costly(group_key="g"),
    "cost with a dead-letter queue": Costly({"dead_letter_queue": True}),
    "line of a named limit": InLine(),
    "paused named limit": LimitPaused(),
    "short": Policy({"policy": "short"}, dedup_key="k"),
    "singleton": Singleton(1, {"policy": "singleton"}, dedup_key="k"),
    "stately": Policy({"policy": "stately"}, dedup_key="k"),
    "exclusive": Policy({"policy": "exclusive"}, dedup_key="k"),
    "dedup key": Key(dedup_key="k"),
    "window": Window(dedup_key="k", dedup_for=HOUR),
    "aligned window": Window(dedup_key="k", dedup_for=DAY, dedup_aligned=True, dedup_offset=HOUR),
    "debounce": Debounced(
        dedup_key="k", dedup_mode="debounce", dedup_for=MINUTE, dedup_max_wait=HOUR
    ),
    "external id": ExternalId(external_id="e"),
    "dead-letter queue": ExternalId({"dead_letter_queue": True}, external_id="e"),
    "child": Awaited("parent_id", "run"),
    "child of a held parent": Awaited("parent_id", "hold"),
    "dependency": Awaited("depends_on", "hold"),
    "parent": Waiting("parent_id"),
    "dependent": Waiting("depends_on"),
    "job run limit": RunLimit(max_run_time=RunLimit.lease),
    "queue run limit": RunLimit({"max_run_time": RunLimit.lease}),
    "crash isolation": Crashed(),
    "failure hook": Hooked(options={"on_failure": None}),
    "failure hook with a dead-letter queue": Hooked(
        {"dead_letter_queue": True}, options={"on_failure": None}
    ),
    "retry window": Feature(
        retry_for=HOUR, retry_backoff="fixed", retry_delay=BACKOFF, retry_jitter=(1, 1)
    ),
    "steps": Stepped(),
    "stored signal": Signalled(),
    "waiting for a signal": WaitingForSignal(),
    "waiting in a group": WaitingForSignal(group_key="g"),
    "waiting with a dead-letter queue": WaitingForSignal({"dead_letter_queue": True}),
    "queue retention": Retained({"keep_done": HOUR, "keep_dead": HOUR}),
    "shorter keep_dead": DeadRetained(keep_dead=HOUR),
    "longer keep_dead": DeadRetained({"keep_dead": HOUR}, keep_dead=DAY),
    "job retention": Retained(keep_done=HOUR, external_id="e"),
}
