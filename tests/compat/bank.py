"""A program that was written for the PostgreSQL module of release 0.5. bank.js is the same; postgres.sh drives both."""

import datetime
import sys
import time

import clusterd
import psycopg
from clusterd.postgres import Database, Outbox

ROLE = sys.argv[1]
DAY = datetime.date(2020, 2, 29)
database = Database(psycopg.connect)
worker = clusterd.Worker()


@worker.task("PyPay")
def pay(name: str) -> str:
    def insert(connection):
        connection.execute("INSERT INTO payment VALUES (%s)", [name])
        return [ROLE, DAY]

    role, day = database.transact(insert)
    if ROLE == "first":
        time.sleep(3600)
    assert day == DAY
    return role


database.create_tables()
if ROLE == "order":
    with psycopg.connect() as opened:
        Outbox(opened).start(pay, sys.argv[2], key=sys.argv[2])
elif ROLE == "relay":
    database.relay(clusterd.Client())
else:
    worker.run()
