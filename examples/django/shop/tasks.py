"""The shop's tasks. `manage.py pgq worker` finds this module by its name."""

from datetime import timedelta

from django.core.mail import send_mail
from django.utils import timezone

from pgq_sql.django import tasks

from .models import Order

try:
    from django.tasks import task
except ImportError:  # Django 5.2
    from django_tasks import task


@tasks.task(queue="receipts", timeout=timedelta(minutes=5))
def send_receipt(order_id: int) -> None:
    """A typed task: `enqueue` checks its arguments, and an exception retries the job."""
    order = Order.objects.get(pk=order_id)
    send_mail(
        f"Receipt for order {order_id}", f"You paid {order.cents} cents.", None, [order.email]
    )
    order.receipt_sent = True
    order.save(update_fields=["receipt_sent"])


@task
def notify_warehouse(order_id: int) -> None:
    """A task of django.tasks, which needs no change to run on pgq_sql."""
    send_mail(f"Pack order {order_id}", "", None, ["warehouse@example.com"])


@tasks.task(timeout=timedelta(minutes=5))
def delete_old_orders(days: int) -> None:
    """A periodic task. Workers create its schedule when they start."""
    Order.objects.filter(created_at__lt=timezone.now() - timedelta(days=days)).delete()


tasks.schedule(delete_old_orders.prepare(days=365), cron="0 3 * * *")
