"""The shop's table."""

from django.db import models


class Order(models.Model):
    """An order, which a worker completes by sending its receipt."""

    email = models.EmailField()
    cents = models.PositiveIntegerField()
    created_at = models.DateTimeField(auto_now_add=True)
    receipt_sent = models.BooleanField(default=False)
