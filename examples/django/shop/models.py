from django.db import models


class Order(models.Model):
    customer = models.CharField(max_length=100)
    paid = models.DecimalField(max_digits=9, decimal_places=2, null=True)
    receipt = models.TextField(default="")
