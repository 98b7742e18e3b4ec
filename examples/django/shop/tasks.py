from decimal import Decimal

from clusterd.django import task
from django.db import OperationalError, transaction

from .models import Order


@task(autoretry_for=[OperationalError], retry_backoff=True, max_retries=10)
def charge(order_id: int, amount: Decimal) -> None:
    with transaction.atomic():
        Order.objects.filter(id=order_id).update(paid=amount)
        notify.delay(order_id)


@task(autoretry_for=[OperationalError], retry_backoff=True, max_retries=10)
def notify(order_id: int) -> str:
    order = Order.objects.get(id=order_id)
    order.receipt = f"{order.customer} has paid {order.paid}"
    order.save(update_fields=["receipt"])
    return order.receipt


@task(schedule="0 3 * * *", time_limit=600)
def delete_unpaid() -> int:
    return Order.objects.filter(paid=None).delete()[0]
