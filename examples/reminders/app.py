"""A FastAPI application with a payment webhook, reminders that can be deleted, and a debounced search index.

    python3 app.py &
    python3 -m uvicorn app:app &
    curl localhost:8000/webhooks/payments --json '{"id": "evt-1", "order": "A7", "cents": 1200}'
    curl -X PUT localhost:8000/reminders/r1 --json '{"text": "Call the bank", "seconds": 60}'
    curl -X DELETE localhost:8000/reminders/r1
    curl -X PUT localhost:8000/notes/n1 --json '{"text": "Draft"}'
    python3 -m pytest test_app.py
"""

from dataclasses import dataclass

import clusterd
from fastapi import Body, FastAPI


@dataclass
class Payment:
    id: str
    order: str
    cents: int


@dataclass
class Reminder:
    text: str
    seconds: int


paid = clusterd.EventType("order.paid", Payment)
created = clusterd.EventType("reminder.created", Reminder)
deleted = clusterd.EventType("reminder.deleted", None)

app, client, worker = FastAPI(), clusterd.Client(), clusterd.Worker()


def notify(message: str) -> None:
    print(message, flush=True)


@worker.task(on=paid)
def send_receipt(value: Payment) -> None:
    notify(f"received {value.cents} cents for order {value.order}")


@worker.workflow(on=created)
async def remind(ctx: clusterd.Context, key: str, value: Reminder) -> None:
    """The wait also gets a deletion that came before a worker began the function."""
    try:
        await ctx.event(deleted, key=key, timeout=value.seconds)
    except TimeoutError:
        await ctx.run("notify", notify, value.text)


@worker.workflow(limit_by="note", debounce=3600)
async def index_note(ctx: clusterd.Context, note: str, text: str) -> None:
    """It runs with the latest text, once the note has been left alone for an hour."""
    await ctx.run("index", notify, f"indexed {note}: {text}")


@app.post("/webhooks/payments", status_code=202)
def receive_payment(payment: Payment) -> None:
    """The provider may deliver a payment twice. A real application first verifies the provider's signature."""
    try:
        client.emit(paid, payment, key=payment.order, idempotency_key=payment.id)
    except clusterd.APIError as error:
        if error.code != "idempotency_conflict":  # The first delivery counts, even if a later one has another body.
            raise


@app.put("/reminders/{name}", status_code=202)
def set_reminder(name: str, reminder: Reminder) -> None:
    """An earlier reminder with this name is deleted first."""
    delete_reminder(name)
    client.emit(created, reminder, key=name)


@app.delete("/reminders/{name}", status_code=202)
def delete_reminder(name: str) -> None:
    client.emit(deleted, key=name)


@app.put("/notes/{note}", status_code=202)
def save_note(note: str, text: str = Body(embed=True)) -> None:
    client.start(index_note, note, text)


if __name__ == "__main__":
    worker.run()
