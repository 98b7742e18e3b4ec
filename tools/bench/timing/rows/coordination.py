"""The rows of keys, leases, locks, topics, streams between programs, and the store."""

from ..row import READ, READ_VALUE, WRITE_VALUE, Finds, Row, Tool, stored, write

OWN_KEY = "kv WHERE key = '$u'"
LEASE = "clusterctl lease grant --ttl 1h --owner $u"
COMMIT = "sqlite3 baseline.db 'INSERT INTO written (body) VALUES (1)'"
LOCKED = Tool("flock and 2 commits", f"{COMMIT} && flock $u.lock /bin/echo held && {COMMIT}")
PIPE = Tool("a pipe", "cat $file | cat")
ITEMS = "(sed s/^/+/ $file; echo .) >$u.items"
SORTED = Tool("a pipe into sort and uniq", "cat $file | sort | uniq -c")
# The subscriber's output is complete when the lock is free.
SUBSCRIBER = "exec 9>$u.out; flock 9; clusterctl {} subscribe $u --wait >&9 2>&1 &"
RECEIVED = Finds("[a-z]{99}", "$lines", after="flock $u.out cat $u.out")

READS = [
    Row("kv get", READ_VALUE, Finds("stored[a-z]{$n}"), unit=2000, linear=True,
        clusterctl="kv get value", http="GET /v1/kv/value", sdk="get('value')", c="key_get value"),
    Row("kv get, a small key", READ, Finds("[a-z]{100}"),
        clusterctl="kv get many/000050", http="GET /v1/kv/many/000050", sdk="get('many/000050')",
        c="key_get many/000050"),
    Row("kv list", READ, Finds("many/", "$n"), unit=100, linear=True,
        clusterctl="kv list many/", http="PAGES /v1/kv?prefix=many/&limit=1000", sdk="entries('many/')",
        c="key_list many/"),
    Row("kv list, a page", READ, Finds("many/", "50"), http="GET /v1/kv?prefix=many/", web="#/keys?prefix=many/"),
    Row("kv watch", READ, Finds("many/", "100"),
        clusterctl="kv watch --prefix many/0000 --from $first_version --count 100",
        http="GET /v1/watch?prefix=many/0000&from=$first_version",
        sdk="watch('many/0000', prefix=True, take=1)", c="watch many/0000 $first_version 100"),
    Row("lease list", READ, Finds("owner-", "$n"), unit=5, linear=True,
        clusterctl="lease list", http="PAGES /v1/leases?limit=1000"),
    Row("lease renew", READ, stored("lease WHERE id = $lease"),
        clusterctl="lease keep-alive $lease --once", http="POST /v1/leases/$lease/renew", c="lease_keep $lease"),
    Row("coordination", READ, Finds("held-", "5"), linear=True, clusterctl="coordination", web="#/coordination"),
    Row("election leader", READ, Finds("winner"), clusterctl="election observe chief --once", sdk="leader('chief')"),
    Row("topic lookup", READ, Finds("catalog"),
        clusterctl="topic lookup $$catalog", http="GET /v1/topics/$$catalog", sdk="topic('$$catalog')",
        c="topic_lookup $$catalog"),
    Row("topic list", READ, Finds("announced"), clusterctl="topic list"),
    Row("store get", READ_VALUE, Finds("stored[a-z]{$n}"), unit=1000, linear=True,
        clusterctl="store get space value -o jsonl", http="POST /v1/rpc/store/get 4:none,5:space,5:value,",
        sdk="store_get('space', 'value')", typescript="store_get('space', ['value'])",
        c="rpc store get 4:none,5:space,5:value,"),
]

WRITES = [
    Row("kv put", WRITE_VALUE, Finds("^[a-z]{$n}$$", after="clusterctl kv get $u"), unit=1000, linear=True,
        clusterctl="kv put $u $text", http="PUT /v1/kv/$u $text", sdk="put('$u', '$text')", c="key_put $u $text"),
    Row("kv delete", write(), stored(OWN_KEY, "0"), before="clusterctl kv put $u value",
        clusterctl="kv delete $u", http="DELETE /v1/kv/$u", sdk="delete('$u')", c="key_delete $u"),
    Row("kv transaction", write("$n"), stored("kv WHERE key GLOB '$u/*'", "$n"), linear=True,
        before="""seq -f '{"key":"$u/%g","value":"value"}' $n | paste -sd,""",
        http='POST /v1/transactions {"then":[$it]}', c="transaction $u $n"),
    Row("lease grant", write(), stored("lease WHERE owner = '$u'"),
        clusterctl="lease grant --ttl 1h --owner $u", http='POST /v1/leases {"ttl":"1h","owner":"$u"}',
        c="lease_grant $u"),
    Row("lease revoke", write(), stored("lease WHERE owner = '$u'", "0"), before=LEASE,
        clusterctl="lease revoke $it", http="DELETE /v1/leases/$it", c="lease_revoke $it"),
    Row("lease, taken and ended", write(commits="2"), Finds("held"), sdk="lease()"),
    Row("lock acquire", write(), stored("kv WHERE key GLOB 'lock/$u/*'"), before=LEASE,
        http='POST /v1/locks/$u/acquire {"lease":$it}'),
    Row("lock and unlock", write(commits="2"), Finds("held"), sdk="lock('$u')", c="lock $u"),
    Row("lock a command", LOCKED, Finds("held"), clusterctl="lock $u -- /bin/echo held"),
    Row("election campaign", write(commits="2"), Finds("held"), sdk="campaign('$u', 'me')", c="campaign $u"),
    Row("election of a command", LOCKED, Finds("held"), clusterctl="election campaign $u me -- /bin/echo held"),
    Row("topic stream", PIPE, Finds("[a-z]{99}", "$lines"), unit=100_000, linear=True,
        before="clusterctl topic publish $u --subscribers 1 <$file >/dev/null 2>&1 & clusterctl topic lookup $u --wait",
        clusterctl="topic subscribe $u", c="subscribe $u"),
    Row("topic publish", PIPE, RECEIVED, unit=100_000, linear=True, before=SUBSCRIBER.format("topic"),
        clusterctl="topic publish $u --subscribers 1 <$file", c="publish $u $file"),
    Row("collection subscribe", SORTED, Finds("[a-z]{99}", "$lines"), unit=10_000, linear=True,
        before=f"""{ITEMS}; clusterctl collection publish $u --epoch-line . -- sh -c 'cat $u.items; exec sleep 170' \\
                   >/dev/null 2>&1 & echo $$!; clusterctl collection subscribe $u --wait --want state >/dev/null""",
        cleanup="kill $it", clusterctl="collection subscribe $u --want state", c="subscribe $u collection"),
    Row("collection publish", SORTED, RECEIVED, unit=10_000, linear=True,
        before=f"{ITEMS}; {SUBSCRIBER.format('collection')}",
        clusterctl="collection publish $u --epoch-line . --subscribers 1 <$u.items", c="publish $u $file collection"),
    Row("service call", Tool("a pipe", "echo $text | cat"), Finds("[a-z]{$n}"), unit=1000, linear=True,
        clusterctl="""service call announced '"$text"'""", c="""service_call announced '"$text"'"""),
    Row("store put", WRITE_VALUE, Finds("[a-z]{$n}", after="clusterctl store get space $u -o jsonl"), unit=1000,
        linear=True, clusterctl="store put space $u $text --level quorum",
        http="POST /v1/rpc/store/put 6:quorum,5:space,12:$u,$n:$text,",
        sdk="store_put('space', {'$u': '$text'}, level='quorum')", c="rpc store put 6:quorum,5:space,12:$u,$n:$text,"),
]
