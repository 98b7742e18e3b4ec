from decimal import Decimal
from unittest import mock

from blog.tasks import notify as notify_readers
from shop.models import Order
from shop.tasks import delete_unpaid, notify


def test_a_task_is_a_function(db):
    Order.objects.create(customer="ann")
    assert delete_unpaid() == 1


def test_eager_tasks_see_the_transaction_of_the_test(db, client, settings):
    settings.CLUSTERD = {"EAGER": True}
    client.post("/buy", {"customer": "ann"})
    assert Order.objects.get().receipt == "ann has paid 4.50"


def test_a_start_waits_for_the_commit(db, client, clusterd_eager, django_capture_on_commit_callbacks):
    with django_capture_on_commit_callbacks(execute=True):
        client.post("/buy", {"customer": "ann"})
        assert clusterd_eager.instances == []
    assert Order.objects.get().paid == Decimal("4.50")


def test_real_commits_start_both_tasks(transactional_db, client, clusterd_eager):
    client.post("/buy", {"customer": "ann"})
    assert [each.name for each in clusterd_eager.instances] == ["Shop_Tasks_Charge", "Shop_Tasks_Notify"]


def test_a_start_can_be_mocked(db, client):
    with mock.patch("shop.tasks.charge.delay") as delay:
        order = client.post("/buy", {"customer": "ann"}).json()["order"]
    delay.assert_called_once_with(order, Decimal("4.50"))


def test_a_countdown_takes_virtual_time(clusterd_simulation):
    result = notify_readers.apply_async(["news", "ann", "bob"], countdown=3600)
    assert result.get() == "told 2 readers of news"
    assert clusterd_simulation.elapsed.total_seconds() == 3600
    assert notify_readers.name != notify.name
