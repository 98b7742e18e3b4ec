#!/bin/bash
# What the token of a deployed worker may do as a client, in both SDKs, and that a refused deployment is final.
# shellcheck disable=SC2154 # variables of the sourced files
# shellcheck source=typescript_lib.sh
. "$(dirname "$0")/typescript_lib.sh"

mkdir "$work/project" && cp -rL node_modules/clusterd "$work/sdk" && cd "$work/project" || exit 1
cat >shop.py <<'END'
import clusterd
worker, client = clusterd.Worker(), clusterd.Client()
@worker.task(schedule="0 0 1 1 *")
def sweep(pages: int = 1) -> int:
    return 1 + (client.run(sweep, pages - 1) if pages > 1 else 0)
@worker.task
def attempt(code: str):
    try:
        return eval(code)
    except clusterd.APIError as error:
        return f"{error.code}: {error}"
@worker.workflow
async def collect(ctx):
    return [await ctx.signal("add"), await ctx.signal("add")]
@worker.task
def mourn(error: str):
    return error
@worker.workflow(on="Other", limit_by="value.tenant", when_busy="skip", on_failure=mourn)
async def deliver(ctx, value: dict):
    await ctx.signal("go")
    await ctx.event("payroll.due")
worker.run()
END
cat >mail.mjs <<END
import { Client, Worker } from "$work/sdk/dist/index.js";
const [worker, client] = [new Worker(), new Client()];
worker.task("Mail", async ({ count }) => 1 + (count > 1 ? await client.run("Mail", { count: count - 1 }) : 0));
worker.workflow("Inbox", (ctx) => ctx.signal("add"));
worker.task("Send", ({ id }) => client.signal(id, "add", "from mail", { idempotencyKey: "event-1" }));
await worker.run();
END
deploy() { of b deploy --env "PYTHONPATH=$root/sdk/python" "$@" -- python3 -B shop.py; }
attempt() { of a workflow start Attempt "$1" --wait; }
one() { of a sql "$1" | tail -n 1 | xargs; }
has_ended() { [ "$(one "SELECT count(*) FROM job WHERE name = '$1' AND finished_ms IS NULL")" = 0 ]; }

start a
quietly of a status --wait
start b --join "$(address_of a)" --role agent
quietly of b status --wait
quietly of a node drain a
quietly deploy --name shop
quietly of a deploy --name mail -- node mail.mjs
same "a Python task runs another one" "$(of a workflow start Sweep 3 --wait)" 3
same "so does a TypeScript task" "$(of a workflow start Mail '{"count": 3}' --wait)" 3
same "it may use any key, and start many" \
	"$(attempt 'len(client.start_many(sweep, [{}, {}], keys=["order-7", "order-8"], queue="customer"))')" 2

inbox=$(of a workflow start Inbox --key inbox)
has "it cannot start the workflows of others" "$(attempt 'client.start("Inbox")')" "forbidden: permission denied: Inbox is not among"
has "or signal them" "$(attempt "client.signal($inbox, 'add')")" not_found
has "or read them" "$(attempt "client.instance($inbox)")" not_found
has "or take their keys" "$(attempt 'client.start(sweep, key="inbox", reuse_key=True)')" forbidden
same "or list them" "$(attempt 'sorted({each["process"] for each in client.instances()})')" '["Attempt","Sweep"]'
for code in 'client.put("outbox/receipt", "")' 'client.put("clusterd/jobs/mail/outbox/receipt", "")' 'client.sql("SELECT 1")' \
	'client.get("other")' 'client.transport.request("GET", "/v1/status")' 'client.start_link(sweep)'; do
	has "it is refused $code" "$(attempt "$code")" forbidden
done
same "it has the keys of its relay" "$(attempt 'client.put("clusterd/jobs/shop/outbox/receipt", "") > 0')" true
same "and may read the receipt of other relays" "$(attempt 'client.get("outbox/receipt")')" null

collect=$(of a workflow start Collect)
signal="client.signal($collect, 'add', 'first', idempotency_key='event-1')"
same "it signals its own workflows" "$(attempt "$signal")" null
quietly of a job restart shop
kill_member b
restart b
same "a repeat from a new worker, after a restart of its node, has no effect" "$(attempt "$signal")" null
quietly of a workflow signal "$collect" add '"second"'
same "so the signal has arrived once" "$(of a workflow wait "$collect")" '["first","second"]'
quietly of a workflow start Send "{\"id\": $inbox}" --wait
same "another job has idempotency keys of its own" "$(of a workflow wait inbox)" '"from mail"'

of a token create worker --role work --workflows '*' >"$work/token"
has "a work token gains nothing" \
	"$(curl -s -H "Authorization: Bearer $(cat "$work/token")" -d '{}' "$(head -n 1 "$work/a/http-endpoint")/v1/workflows/Sweep/start")" forbidden
quietly deploy --name shop --workflows Other
has "with a scope, a key must be named after its workflow" "$(attempt 'client.start(sweep, key="order-9")')" 'cannot use the key'
same "as this one is" "$(attempt 'client.run(sweep, key="sweep-9")')" 1
same "an event of its scope obeys the flow control" \
	"$(attempt '[client.emit("Other", {"tenant": each}).started for each in "aab"]')" '[1,0,1]'
has "it cannot emit another event" "$(attempt 'client.emit("payroll.due")')" "do not match the event payroll.due"
quietly of a workflow signal "$(one "SELECT min(id) FROM pi_instance WHERE process = 'Deliver'")" go
has_mourned() { [[ $(one "SELECT result LIKE '%match the event payroll.due%' FROM pi_instance WHERE process = 'Mourn'") = 1 ]]; }
until_true "or await one, and the handler of its job gets that failure" has_mourned
printf '%s\n' 'import clusterd' 'worker = clusterd.Worker()' 'worker.task("Spy", on="payroll.due")(lambda: 0)' 'worker.run()' >spy.py
has "or subscribe to one" \
	"$(of b deploy --env "PYTHONPATH=$root/sdk/python" --name spy --workflows Other -- python3 -B spy.py 2>&1)" \
	"the event payroll.due of Spy is outside the worker's scope"

refusal=$(deploy --name staging 2>&1) && fail "the second deployment of the names succeeds"
has "a second job with the names is refused" "$refusal" "belongs to the worker job shop"
until_true "and has ended" has_ended staging
same "the schedule of the first goes on" "$(one "SELECT state FROM job WHERE name = 'Sweep.schedule' ORDER BY id DESC LIMIT 1")" running
quietly of a job stop shop --wait
quietly deploy --name staging
refusal=$(deploy --name shop --workflows Other 2>&1) && fail "a stopped job takes back its names"
has "a stopped job whose names were taken is refused" "$refusal" "belongs to the worker job staging"
until_true "and has ended too" has_ended shop

cat >sweep.py <<'END'
import clusterd
worker = clusterd.Worker()
@worker.task
def sweep(pages: int = 1) -> int:
    return -pages
worker.run()
END
deploy_sweep() { of b deploy --env "PYTHONPATH=$root/sdk/python" --name sweeper "$@" -- python3 -B sweep.py 2>&1; }
has "a name of a current build stays with its job" "$(deploy_sweep --workflows Sweep)" "belongs to the worker job staging"
sed -i '/^@worker.task(schedule/d; /^@worker.workflow(on=/d' shop.py
quietly deploy --name staging
has "a function that the build has dropped gets no event" "$(of a workflow emit Other '{"tenant": "c"}')" '"started":0'
has "one that it has dropped moves only on request" "$(deploy_sweep)" "To move it here"
quietly deploy_sweep --workflows Sweep
same "and then runs in the other job" "$(of a workflow start Sweep 3 --wait)" -3
has "from which a revert does not take it back" "$(of a job revert staging --wait 2>&1)" "belongs to the worker job sweeper"
same "so it stays there" "$(of a workflow start Sweep 4 --wait)" -4
finish
