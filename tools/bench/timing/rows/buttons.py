"""The rows of the web UI's buttons. A baseline commits the change, and shows nothing."""

from ..row import Finds, Row, stored, write
from .coordination import OWN_KEY
from .jobs import STOP, WAITING_JOB
from .workflows import AWAIT, AWAIT_MANY, BATCH, OWN

ECHO = "clusterctl workflow start Echo note --key $u"
PUT = "clusterctl kv put $u value"

WRITES = [
    Row("button, start", write(), stored(OWN), web="#/start/Echo > note=a > Idempotency key=$u > Start workflow"),
    Row("button, signal", write(), stored(f"{OWN} AND state = 'completed'"), before=AWAIT,
        web="#/workflows/$it > Send it > Value=now > Send signal"),
    Row("button, pause", write(), stored(f"{OWN} AND state = 'paused'"), before=AWAIT, web="#/workflows/$it > Pause"),
    Row("button, cancel", write(), stored(f"{OWN} AND state = 'cancelled'"), before=AWAIT,
        web="#/workflows/$it > Cancel > Cancel workflow"),
    Row("button, retry", write(), Finds("retr", after="clusterctl workflow history $it"),
        before="clusterctl workflow start Broken --key $u; ! clusterctl workflow wait $u",
        web="#/workflows/$it > Retry > Retry workflow"),
    Row("button, fork", write(), stored("instance_fork WHERE origin = $it"), before=ECHO,
        web="#/workflows/$it > Fork > Fork workflow"),
    Row("button, delete", write(), stored(OWN, "0"), before=ECHO, web="#/workflows/$it > Delete > Delete workflow"),
    Row("button, cancel a selection", write("10"), stored(f"{BATCH} AND state = 'cancelled'", "10"),
        before=AWAIT_MANY.replace("$n", "10"),
        web="#/workflows?label=batch%3D$u > Select all on this page > Cancel 10 > Cancel 10 workflows"),
    Row("button, create a key", write(), stored(OWN_KEY), web="#/keys?prefix=$u > New key > Value=a > Create key"),
    Row("button, delete a key", write(), stored(OWN_KEY, "0"), before=PUT,
        web="#/keys?prefix=$u&key=$u > Delete > Delete key"),
    Row("button, limit a queue", write(), stored("queue_limit WHERE name = '$u'"),
        web="#/queues > Limit a queue > Queue=$u > At a time=3 > Set limit"),
    Row("button, scale a job", write(), stored("job WHERE name = '$u' AND count = 3"), before=WAITING_JOB,
        cleanup=STOP, web="#/jobs/$it > Scale > Number of tasks=3 > Scale job"),
    Row("button, stop a job", write(), stored("job WHERE name = '$u' AND finished_ms IS NOT NULL"),
        before=WAITING_JOB, web="#/jobs/$it > Stop > Stop job"),
]
