"""Equal models match in the assertions, whichever fields were set and however a job stores them."""

import asyncio
from typing import Any

import pytest
from pydantic import BaseModel

from pgq_sql.tasks import Tasks
from pgq_sql.testing import async_enqueued, enqueued
from support.integrations.task_values import OpenPatch, Patch, Point, StrictPatch, echo

KINDS = [Patch, StrictPatch, OpenPatch]
DUMP = {"name": "Anne", "eMail": None, "active": True, "tags": []}


class Route(BaseModel):
    stops: frozenset[Point] = frozenset()
    numbers: set[int] = set()


def count(client, **filters):
    found = enqueued(client, **filters)
    assert asyncio.run(async_enqueued(client, **filters)) == found
    return len(found)


@pytest.mark.parametrize("kind", KINDS)
def test_every_stored_form_matches(client, kind):
    task = echo(Tasks(client), dict[str, list[kind]])
    partial, full = kind(name="Anne"), kind(**DUMP)
    task.enqueue({"key": [partial]})
    task.enqueue({"key": [full]})
    task.enqueue({"key": [kind(name="Anne", active=False, eMail="a")]})
    # Package 0.2 stored the dump, and package 0.3 omitted the fields that were None.
    listed = {"name": "Anne", "active": True, "tags": [], "pgq_unset": ["active", "tags"]}
    for stored in (DUMP, listed if kind is Patch else {"name": "Anne"}):
        client.enqueue("q", {"value": {"key": [stored]}}, headers={"task": "echo"})

    for model in (partial, full):
        call = task.prepare({"key": [model]})
        assert count(client, task=call) == 4
        assert count(client, payload=call.payload) == 4
    assert count(client, payload={"value": {"key": [DUMP]}}) == 4
    assert count(client, payload_has={"value": {"key": [{"eMail": None}]}}) == 4
    assert count(client, task=task, payload_has={"value": {"key": [{"name": "Anne"}]}}) == 5
    assert count(client, task=task.prepare({"key": [kind(name="Bo")]})) == 0


def test_a_filter_that_differs_does_not_match(client):
    task = echo(Tasks(client), Patch)
    task.enqueue(Patch(name="Anne"))
    assert count(client, payload={"value": DUMP}) == 1
    assert count(client, payload={"value": DUMP | {"misspelled": 1}}) == 0
    assert count(client, payload={"value": DUMP, "other": 1}) == 0
    assert count(client, payload={"value": DUMP}, payload_has={"value": {"name": "Bo"}}) == 0
    assert count(client, payload_has={"value": {"active": 1}}) == 0
    assert count(client, payload={"value": DUMP}, task="other") == 0
    assert count(client, payload={"value": DUMP}, state="dead") == 0


def test_equal_sets_match_in_any_order(client):
    task = echo(Tasks(client), Route)
    sent = Route(stops=[Point(x=1), Point()], numbers=[0, 8])
    equal = Route(stops=[Point(x=0, y=None), Point(x=1, y=None)], numbers=[8, 0])
    assert list(sent.numbers) != list(equal.numbers)
    task.enqueue(sent)
    assert count(client, task=task.prepare(equal)) == 1
    assert count(client, payload_has={"value": {"stops": [{"x": 0, "y": None}]}}) == 1


def test_a_task_of_another_program_matches_without_its_list_of_unset_fields(client):
    payload = {"value": DUMP | {"pgq_unset": ["tags"]}}
    client.enqueue("q", payload, headers={"task": "defined elsewhere"})
    client.enqueue("q", payload)
    assert count(client, payload={"value": DUMP}) == 1


def test_values_without_models_are_compared_as_json(client):
    task = echo(Tasks(client), Any)
    task.enqueue([1, 2])
    assert count(client, task=task.prepare([1, 2])) == 1
    assert count(client, task=task.prepare([2, 1])) == 0
