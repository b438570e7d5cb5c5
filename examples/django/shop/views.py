"""The order form."""

from django.db import transaction
from django.forms import ModelForm
from django.http import HttpRequest, HttpResponse
from django.shortcuts import redirect, render

from .models import Order
from .tasks import notify_warehouse, send_receipt


class OrderForm(ModelForm):
    """The fields that a customer enters."""

    class Meta:
        model = Order
        fields = ("email", "cents")


def orders(request: HttpRequest) -> HttpResponse:
    """List the latest orders, and take a new one."""
    form = OrderForm(request.POST or None)
    if form.is_valid():
        with transaction.atomic():  # the order and its two jobs commit together
            order = form.save()
            send_receipt.enqueue(order.pk)
            notify_warehouse.enqueue(order.pk)
        return redirect(orders)
    latest = Order.objects.order_by("-pk")[:10]
    return render(request, "orders.html", {"form": form, "orders": latest})
