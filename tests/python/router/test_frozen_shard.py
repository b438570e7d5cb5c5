"""A command about one shard must not call another, because that one may never answer."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from pgq_sql import Client, router
from pgq_sql.cli._commands import doctor
from pgq_sql.cli._input import lines
from support.commands.cli import pgq
from support.postgres.cluster import routed_cluster
from support.postgres.proxy import Proxy
from support.postgres.servers import wait_until

COMMANDS = """
    job {live}; job {dead}; jobs q; jobs --queue q; jobs q --count; jobs q --by-error
    dead q; dead q --by-error; stats q; stats q letters; tasks q; workers q; throughput q
    groups list q; groups largest q; groups set-limits q a --group-limit 2
    groups remove-limits q a; groups pause q a; groups resume q a
    create q; alter q --max-attempts 9; reconfigure --queue q; pause q; resume q; sweep q
    enqueue q; enqueue q -; signal {live} paid; export q
    suspend {live}; resume-jobs {live}; promote --queue q; cancel {live}
    redrive {dead}; redrive --queue q; redrive --letters letters; dead-letter {live}
    discard --queue q --yes; purge q --yes
"""


@pytest.fixture(scope="module")
def cluster(router_server, server, template):
    with routed_cluster(router_server, server, template) as started:
        started.place("q", 1)
        started.place("letters", 1)
        yield started


@pytest.fixture
def other_shard(cluster):
    with Proxy(cluster.shards[0]) as proxy:
        router.add_shard(cluster.dsn, proxy.dsn, replace=True)
        yield proxy


def test_commands_about_one_shard_call_no_other(cluster, other_shard, monkeypatch):
    monkeypatch.setattr(lines, "MAX_LENGTH", 1)  # so that enqueue looks up the limit of its queue

    def calls_other_shard(command, fails=False):
        live, dead = (client.enqueue("q").job_id for _ in range(2))
        client.dead_letter_job(dead)
        before = other_shard.count("")
        words = command.format(live=live, dead=dead).split()
        pgq(cluster.dsn, *words, text="123", fails=fails)
        return other_shard.count("") > before

    with Client(cluster.dsn) as client:
        commands = COMMANDS.strip().replace("\n", ";").split(";")
        assert list(filter(calls_other_shard, commands)) == []
        for command in ("wait {dead}", "unblock q a", "release-key q a"):
            assert not calls_other_shard(command, fails=True), command
        assert calls_other_shard("stats")


def test_commands_fail_if_their_own_shard_is_down(cluster):
    with cluster.down(1):
        for command in ("stats", "jobs", "dead", "tasks", "workers", "groups list"):
            done = pgq(cluster.dsn, *command.split(), "q", fails=True)
            assert (done.code, "shard 1 is unreachable" in done.err) == (3, True), command


def test_doctor_names_the_shard_for_which_it_waits(cluster, other_shard, monkeypatch):
    notes = []
    monkeypatch.setattr(doctor, "NOTE_AFTER", 0.05)
    monkeypatch.setattr(doctor, "print_note", notes.append)
    other_shard.blackhole_all()
    with ThreadPoolExecutor() as executor:
        running = executor.submit(pgq, cluster.dsn, "doctor", fails=True)
        try:
            wait_until(lambda: "pgq: waiting for shard 0" in notes and other_shard.connections)
        finally:
            other_shard.refuse()
            other_shard.restore()
            other_shard.cut()
    assert "shard 0 is unreachable" in running.result().err
