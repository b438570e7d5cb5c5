"""Tests of the API and its tasks."""

from unittest.mock import patch

import pytest
from jobs import report, tasks
from models import Order, Session

from pgq_sql.testing import async_drain

pytestmark = pytest.mark.anyio


async def receipt(order_id):
    async with Session() as session:
        return (await session.get_one(Order, order_id)).receipt


async def test_the_receipt_is_sent(http, pgq_async_client):
    response = await http.post("/orders?email=ada@example.com")
    await async_drain(pgq_async_client, tasks, reraise=True)
    assert await receipt(response.json()["order"]) == "sent"


async def test_the_mail_service_stays_down(http, pgq_async_client):
    response = await http.post("/orders?email=ada@example.com")
    with patch("jobs.send_mail", side_effect=ConnectionError):
        await async_drain(pgq_async_client, tasks, with_scheduled=True)
    assert await receipt(response.json()["order"]) == "failed"


async def test_the_report(pgq_async_client):
    await report.async_enqueue()
    with patch("jobs.send_mail") as send_mail:
        await async_drain(pgq_async_client, tasks, reraise=True)
    send_mail.assert_awaited_once_with("owner@example.com", "orders: 0")
