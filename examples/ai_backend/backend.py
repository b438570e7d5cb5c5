"""Summarizes documents and answers questions for many tenants, within a provider's limits."""

import os
from dataclasses import dataclass
from datetime import timedelta
from http import HTTPStatus
from urllib.error import HTTPError
from urllib.request import Request, urlopen

from pgq_sql import Client, DeadLetter, PauseLimit
from pgq_sql.tasks import JobOptions, Limit, TaskJob, Tasks, current_job

client = Client()  # connects to PGQ_DSN
tasks = Tasks(client)

MAX_TOKENS = 8000  # of one request; well below the token limit, so that other jobs fit beside it
ANSWER_TOKENS = 100  # the longest answer, which the provider counts too
DEFAULT_PAUSE = 10  # seconds, if Retry-After is missing or is a date


@dataclass(frozen=True)
class Account:
    """An account with the provider. Jobs do not store its key, which is a secret."""

    queue: str
    key_variable: str
    requests: Limit
    tokens: Limit


def declare_account(name: str) -> Account:
    """Declare the limits of an account, and the one queue for all jobs of its tenants."""
    requests = tasks.limit(f"{name}/requests", 20, timedelta(seconds=1))
    tokens = tasks.limit(f"{name}/tokens", 30_000, timedelta(seconds=6))
    queue = f"llm.{name}"
    tasks.queue(queue, limits=[requests, tokens], group_limit=3, group_order="round_robin")
    return Account(queue, f"{name.upper()}_API_KEY", requests, tokens)


SHARED = declare_account("shared")
OWN_ACCOUNTS = {"acme": declare_account("acme")}


def account_of(tenant: str) -> Account:
    """Return the tenant's own account, or else the shared one."""
    return OWN_ACCOUNTS.get(tenant, SHARED)


def job_options(tenant: str, prompt: str | None = None) -> JobOptions:
    """Return the queue, group and cost of a job. One without a prompt costs nothing."""
    account = account_of(tenant)
    requests, tokens = (0, 0) if prompt is None else (1, count_tokens(prompt))
    if tokens > MAX_TOKENS:
        raise ValueError(f"the text needs {tokens} tokens, but the maximum is {MAX_TOKENS}")
    return {
        "queue": account.queue,
        "group_key": tenant,
        "cost": {account.requests: requests, account.tokens: tokens},
    }


def count_tokens(prompt: str) -> int:
    """Count as the mock provider does. For a real provider, use its tokenizer."""
    return len(prompt.split()) + ANSWER_TOKENS


def complete(tenant: str, prompt: str) -> str:
    """Send one request to the provider. A job is charged for one, so this must not retry."""
    account = account_of(tenant)
    # A key from a file can end in a newline, and the error for such a header would quote the key.
    headers = {"Authorization": f"Bearer {os.environ[account.key_variable].strip()}"}
    request = Request(os.environ["PROVIDER_URL"], prompt.encode(), headers)  # noqa: S310 - configured
    try:
        with urlopen(request, timeout=60) as response:  # noqa: S310
            return str(response.read(), "utf-8")
    except HTTPError as error:
        error.close()
        if error.code == HTTPStatus.TOO_MANY_REQUESTS:
            retry_after = error.headers.get("Retry-After", "")
            seconds = int(retry_after) if retry_after.isdecimal() else DEFAULT_PAUSE
            raise PauseLimit(account.requests, timedelta(seconds=seconds)) from None
        if error.code == HTTPStatus.BAD_REQUEST:
            raise DeadLetter("the provider has rejected the text") from None
        raise


# `PauseLimit` uses no attempt, so `expires_in` ends a job that the provider never accepts.
@tasks.task(queue=SHARED.queue, timeout=timedelta(minutes=2), expires_in=timedelta(days=1))
def summarize(tenant: str, document: str) -> str:
    """Summarize one document of a batch."""
    return complete(tenant, document)


@tasks.task(
    queue=SHARED.queue, timeout=timedelta(minutes=2), expires_in=timedelta(minutes=5), priority=10
)
def answer(tenant: str, question: str) -> str:
    """Answer a user who is waiting. The priority puts it before the documents of all tenants."""
    return complete(tenant, question)


# Without a priority, a finished batch would wait for the tenant's later batches.
@tasks.task(queue=SHARED.queue, timeout=timedelta(minutes=2), on_dead="run", priority=10)
def collect() -> list[str | None]:
    """Return the summaries of a batch in order, with None for each document that has failed."""
    return [
        summarize.result_of(child) if child.outcome == "acked" else None
        for child in current_job().child_results()
    ]


def submit_batch(tenant: str, documents: list[str]) -> TaskJob[list[str | None]]:
    """Enqueue a job for each document, and a parent that collects their results."""
    children = [
        summarize.using(**job_options(tenant, document)).prepare(tenant, document)
        for document in documents
    ]
    return collect.using(**job_options(tenant), children=children).enqueue()


def submit_question(tenant: str, question: str) -> TaskJob[str]:
    """Enqueue an interactive job."""
    return answer.using(**job_options(tenant, question)).enqueue(tenant, question)


def progress(batch_id: int) -> dict[str, int] | None:
    """Count the documents of a batch. Return None once it has ended, or if it has none."""
    for count in client.child_counts([batch_id]):
        failed = count.dead + count.cancelled
        return {"total": count.total, "unfinished": count.unfinished, "failed": failed}
    return None


if __name__ == "__main__":
    with client:
        large = submit_batch("globex", ["a long report " * 100] * 200)
        small = submit_batch("initech", ["the first memo of May", "", "the second memo of May"])
        print("answer:", submit_question("acme", "what is new today?").result(timeout=60))
        print("small batch:", small.result(timeout=60))
        print("large batch:", progress(large.job_id))
        print("large batch:", len(large.result(timeout=120)), "summaries")
