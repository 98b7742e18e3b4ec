"""The events run in a simulation. The debounce needs a real node, which skips the hour."""

import app
import pytest
from clusterd.testing import Node, Simulation

DAY = 86400


@pytest.fixture
def sent(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    messages: list[str] = []
    monkeypatch.setattr(app, "notify", messages.append)
    return messages


def test_a_repeated_webhook_sends_one_receipt(sent: list[str]) -> None:
    with Simulation(app.worker) as simulation:
        for _ in range(2):
            app.receive_payment(app.Payment("evt-1", "A7", 1200))
        simulation.advance()
    assert sent == ["received 1200 cents for order A7"]


def test_a_repeated_webhook_may_have_another_body(sent: list[str]) -> None:
    with Node() as node:
        node.serve(app.worker)
        for cents in 1200, 1300:
            app.receive_payment(app.Payment("evt-1", "A7", cents))
        node.advance()
    assert sent == ["received 1200 cents for order A7"]


def test_a_deleted_reminder_is_not_sent(sent: list[str]) -> None:
    with Simulation(app.worker) as simulation:
        app.set_reminder("r1", app.Reminder("Call the bank", 30 * DAY))
        app.set_reminder("r2", app.Reminder("Water the plants", 30 * DAY))
        app.delete_reminder("r1")
        simulation.advance(31 * DAY)
    assert sent == ["Water the plants"]


def test_only_the_last_text_of_a_note_is_indexed(sent: list[str]) -> None:
    with Node() as node:
        node.serve(app.worker)
        for text in "Draft", "Final":
            app.save_note("n1", text)
            node.advance(3000)
        assert sent == []
        node.advance(600)
    assert sent == ["indexed n1: Final"]
