"""Records the outcome of producer transactions as the clients observed it."""

import threading
from dataclasses import dataclass, field


@dataclass
class Ledger:
    """Enqueued jobs by outcome. Each scenario chooses its key and what it stores about a job."""

    committed: dict = field(default_factory=dict)
    """The server acknowledged the commit."""
    rolled_back: dict = field(default_factory=dict)
    """The enqueue was rolled back, or the session ended before it sent COMMIT."""
    in_doubt: dict = field(default_factory=dict)
    """The session sent COMMIT but received no response."""
    lock: threading.Lock = field(default_factory=threading.Lock)

    def record_commit(self, jobs):
        with self.lock:
            self.committed.update(jobs)

    def record_rollback(self, jobs):
        with self.lock:
            self.rolled_back.update(jobs)

    def record_in_doubt(self, jobs):
        with self.lock:
            self.in_doubt.update(jobs)
