#!/bin/bash
# This build takes up a release's namespaces, isolated jobs, partition, quota, typed values, kept events, debounced start and
# failure handler (see generate_namespaces.sh), from its data directory and from its backup.
#   stored_namespaces.sh RELEASE CLUSTERD CLUSTERCTL
# shellcheck disable=SC2154 # variables of the sourced file
# shellcheck source=/dev/null
. "$(dirname "$0")/namespaces_lib.sh"
tar -x --no-same-owner -f "$released/namespaces.tar.xz" || fail "cannot unpack the fixtures"
check_stored_rows a
{ [ "$(id -u)" = 0 ] && can_sandbox; } || skip "the rows are complete, but only root can run the work, and it needs namespaces"
cp -a a-volumes restored-volumes

have_restarted() { [ "$(cat "$1"-volumes/{,staging~}db/data.0/starts | xargs)" = "of-default of-default of-staging of-staging" ]; }
check_namespaces() { # NODE
	same "each namespace has its own key" "$(of "$1" kv get owner) $(staging "$1" kv get owner)" "default staging"
	same "a token is still confined" "$(with_token "$1" ci kv get owner)" staging
	fails "and cannot choose another namespace" staging with_token "$1" ci --namespace default kv get owner
	fails "it keeps its name" "token ci already exists" staging "$1" token create ci --role read
	succeeds "and is revoked by that name" "" staging "$1" token revoke ci --links
	until_true "each service returns to its own volume, with its own secret" have_restarted "$1"
}

output_of() { of "$1" job wait "$2" >/dev/null && of "$1" logs "$2" | sed 's/.* | //' | xargs; } # NODE JOB
check_isolation() { # NODE
	same "what the role write has registered stays isolated" \
		"$(output_of "$1" "$(staging "$1" job dispatch isolated "${work#/}/$1/catalog.db")")" "nobody hidden"
	same "a trusted job stays trusted" "$(output_of "$1" "$(of "$1" job dispatch trusted "${work#/}/$1/catalog.db")")" "root visible"
}

check_policy() { # NODE
	succeeds "a job that waited for its quota runs as its owner" "" \
		of "$1" job wait "$(value_of "$1" "SELECT id FROM job WHERE job_label = 'second'")"
	fails "the partition keeps its ceiling" "at most 1d" with_token "$1" person submit --here --time-limit 2d true
	fails "the person keeps the quota" quota with_token "$1" person submit --here --cpu 2 true
}

results_are() { is "$1" "$3" "SELECT group_concat(result ->> '$', ', ') AS s FROM pi_instance WHERE process = 'staging~$2'"; } # NODE WORKFLOW LIST
check_functions() { # NODE
	local key
	# No worker runs yet, so the stored rules alone start the subscriber.
	succeeds "an event is emitted" "" staging "$1" workflow emit order.paid 5
	start_rule_workers current "$1"
	for key in PyTyped JsTyped listen late; do succeeds "$key gets its signal" "" staging "$1" workflow signal $key go; done
	for key in PyTyped JsTyped; do same "$key replays its values with their types" "$(staging "$1" workflow wait $key)" '"equal"'; done
	succeeds "a later event is emitted" "" staging "$1" workflow emit tick 4 --key k
	same "a function gets the kept events first" "$(staging "$1" workflow wait listen)" '[1,2,3,4]'
	until_true "a stored subscription has started its workflow" results_are "$1" PySubscriber 5
	until_true "a debounced start runs once, with the last arguments" results_are "$1" PyDebounced 2
	until_true "a new failure starts the handler too" is "$1" 2 "SELECT count(*) AS n FROM pi_instance WHERE process = 'staging~PyAlert'"
	for key in $(value_of "$1" "SELECT id FROM pi_instance WHERE process = 'staging~PyAlert'"); do
		succeeds "a handler gets its signal" "" staging "$1" workflow signal "$key" go
	done
	until_true "both handlers know their failures" results_are "$1" PyAlert "PyFragile early, PyFragile late"
	kill_workers
}

check_work_finishes() { # NODE
	boot "$1" --name a "${offers[@]}" || fail "the server does not get ready"
	for subject in namespaces isolation policy functions; do check_$subject "$1"; done
	stop_with_tasks "$1"
}

echo "# the data directory"
check_work_finishes a
echo "# the backup"
succeeds "the backup is restored" "" of restored snapshot restore backup.db
check_work_finishes restored
finish
