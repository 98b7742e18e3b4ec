#!/bin/bash
# Both SDKs use a data directory's URL only while a node runs there, although another node has taken over its port.
# shellcheck disable=SC2154 # variables of node.sh
# shellcheck source=typescript_lib.sh
. "$(dirname "$0")/typescript_lib.sh"
unset CLUSTERD_DATA_DIR CLUSTERD_URL CLUSTERD_TOKEN
export PYTHONPATH=$root/sdk/python PYTHONDONTWRITEBYTECODE=1
app=$PWD
project=$work/$(printf 'long%.0s' {1..30}) # too long for the address of a socket
own=$project/clusterd-data other=$work/other
mkdir -p "$project/src" && cd "$project/src" || exit 1

cat >"$app/local.py" <<'END'
import sys, clusterd
if sys.argv[1] == "client":
    sys.exit(clusterd.Client(retry_for=0.1).workers() is None)
worker = clusterd.Worker()
@worker.workflow
async def snake(ctx: clusterd.Context) -> str:
    return "served"
worker.run()
END
cat >"$app/local.js" <<'END'
import { Client, Worker } from "clusterd";
if (process.argv[2] === "client") {
  await new Client({ retryForMs: 100 }).workers();
} else {
  const worker = new Worker();
  worker.workflow("Script", async () => "served");
  await worker.run();
}
END

run_node() { # DIRECTORY HTTP_ADDRESS
	"$CLUSTERD" --data-dir "$1" --name one --listen 127.0.0.1:0 --http "$2" 2>>"$work/nodes.log" &
	pid=$!
	quietly "$CLUSTERCTL" --data-dir "$1" --timeout $((60 * slowness))s status --wait
}
has_workers() { [ "$(workers_of "$1" | grep -oE '"(Snake|Script)"' | sort -u | wc -l)" = 2 ]; }
workers_of() { curl -fsS --noproxy '*' -H "Authorization: Bearer $(cat "$1/token")" "$(cat "$1/http-endpoint")/v1/workers"; }
start_workers() {
	python3 "$app/local.py" worker 2>>"$work/workers.log" &
	workers+=($!)
	node "$app/local.js" worker 2>>"$work/workers.log" &
	workers+=($!)
}

run_node "$own" 127.0.0.1:0
start_workers
until_true "workers in a subdirectory find the project's node" has_workers "$own"
for signal in KILL TERM; do
	kill -$signal $pid && wait $pid
	run_node "$other" "$(sed 's|http://||' "$own/http-endpoint")"
	stranger=$pid
	same "the other node accepts the same token" "$(cat "$other/token")" "$(cat "$own/token")"
	[ $signal = KILL ] || start_workers
	has "after SIG$signal, the Python client says so" "$(python3 "$app/local.py" client 2>&1 | grep UnavailableError:)" \
		"no node is running in $own"
	has "and so does the TypeScript client" "$(node "$app/local.js" client 2>&1 | grep UnavailableError:)" \
		"no node is running in $own"
	sleep 1.5 # longer than a worker's pause between attempts
	same "no worker serves the other node" "$(workers_of "$other" | grep -cE 'Snake|Script')" 0
	run_node "$own" 127.0.0.1:0
	until_true "the workers find their node on its new port" has_workers "$own"
	kill $stranger && wait $stranger
done
for worker in "${workers[@]}"; do
	kill "$worker" || fail "a worker did not wait for its node: $(cat "$work/workers.log")"
done
wait "${workers[@]}"
kill $pid && wait $pid
finish
