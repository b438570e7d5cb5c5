"""Sessions that call SQL functions at random, one call per transaction."""

from collections import Counter

import psycopg

from harness.load.actors import rows


class RandomCaller:
    """An actor that calls one of its own methods, chosen by `weights`. Use one per thread."""

    def __init__(self, weights, expected_errors):
        self.weights = weights
        self.expected_errors = expected_errors
        self.calls = Counter()

    def __call__(self, conn, rng):
        """Returns whether the transaction committed. Raises on an unexpected SQLSTATE."""
        self.conn, self.random = conn, rng
        (action,) = rng.choices([*self.weights], [*self.weights.values()])
        self.calls[action] += 1
        roll_back = rng.random() < 0.05
        try:
            with conn.transaction(force_rollback=roll_back):
                getattr(self, action)()
        except psycopg.Error as error:
            if error.sqlstate not in self.expected_errors:
                raise
            return False
        return not roll_back

    def select(self, query, *params):
        return rows(self.conn, f"select {query}", *params)

    def recent_job(self):
        """Returns a job id, with a bias towards the latest ones."""
        ((latest,),) = self.select("last_value from job_id_seq")
        return max(1, latest - int(self.random.expovariate(1 / 25)))


def run_callers(pool, callers, seconds):
    """Runs the callers for at least `seconds`, and until every action has been called."""
    with pool.running({f"caller {n}": (1, caller) for n, caller in enumerate(callers)}):
        pool.sleep(seconds)
        pool.wait_until(
            lambda: all(any(c.calls[action] for c in callers) for action in callers[0].weights),
            "a call of every action",
        )
