"""Each test's jobs belong to its transaction, and are rolled back with it."""

from datetime import timedelta

from django.core import mail
from django.test import TestCase
from django.utils import timezone

from pgq_sql.django.testing import assert_enqueued, assert_not_enqueued, drain

from .models import Order
from .tasks import delete_old_orders, send_receipt


class OrderTests(TestCase):
    def test_an_order_sends_a_receipt_and_notifies_the_warehouse(self):
        self.client.post("/", {"email": "ada@example.com", "cents": 995})
        assert_enqueued(task=send_receipt, n=1)
        assert drain(reraise=True).acked == 2
        assert Order.objects.get().receipt_sent
        assert {one.to[0] for one in mail.outbox} == {"ada@example.com", "warehouse@example.com"}

    def test_an_invalid_order_enqueues_nothing(self):
        self.client.post("/", {"email": "ada", "cents": 995})
        assert_not_enqueued()

    def test_only_old_orders_are_deleted(self):
        Order.objects.create(email="old@example.com", cents=1)
        Order.objects.update(created_at=timezone.now() - timedelta(days=31))
        recent = Order.objects.create(email="recent@example.com", cents=1)
        delete_old_orders(days=30)
        assert Order.objects.get() == recent
