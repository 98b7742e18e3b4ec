from decimal import Decimal

from django.db import transaction
from django.http import HttpRequest, JsonResponse
from django.urls import path

from .models import Order
from .tasks import charge


@transaction.atomic
def buy(request: HttpRequest) -> JsonResponse:
    order = Order.objects.create(customer=request.POST["customer"])
    charge.delay(order.id, Decimal("4.50"))
    return JsonResponse({"order": order.id})


urlpatterns = [path("buy", buy)]
