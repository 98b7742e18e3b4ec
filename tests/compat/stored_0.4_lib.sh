# shellcheck shell=bash
# The stored state that release 0.4 added: deployed builds with waiting instances, requests, streams, labels, links, tokens
# with a scope, and a restic repository. generate_stored.sh creates it with that release, and stored_data.sh checks that this
# build takes it up. Source it after stored_0.3_lib.sh. applications.sh covers Compose and the ingress.
: "${work:?}" "${compat:?}" "${data:?}" "${release:?}" "${python:?}" "${languages:?}"

# The builds get the release's SDKs through these programs, so that they contain no path.
printf '#!/bin/sh\nPYTHONPATH="%s" exec "%s" -B "$@"\n' "$work/workers/released" "$python" >"$work/bin/compat-Py"
printf '#!/bin/sh\nNODE_PATH="%s" exec node "$@"\n' "$work/workers/released/node_modules" >"$work/bin/compat-Js"
chmod +x "$work"/bin/compat-??

deploy_shop() { # LANGUAGE BUILD
	local file=shop.py
	[ "$1" = Py ] || file=shop.mjs
	mkdir -p "$work/shop-$1"
	cp "$compat/shop.${1,,}" "$work/shop-$1/$file"
	(cd "$work/shop-$1" && ctl deploy --name "shop_$1" --count 0..1 --env "ROUND=$2" -- "compat-$1" $file) \
		>"$work/deploy.log" 2>&1 || fail "cannot deploy build $2 of shop_$1"
}

# Leaves an order on each of two builds, which holds a request and waits for its link.
begin_orders() { # DIRECTORY: for what the test needs to know
	local language build key
	for build in 1 2; do
		for language in "${languages[@]}"; do
			key=order-$language-$build
			deploy_shop "$language" $build
			start_as "$key" "${language}Order" --label "build=$build"
			ctl workflow request "$key" total 100 --idempotency-key "$key" --timeout 1s >/dev/null 2>&1 || true
			until_true "$key waits" sql_is 1 "SELECT count(*) FROM pi_call JOIN pi_instance i ON id = instance
				WHERE i.key = '$key' AND kind = 'signal' AND pi_call.process = 'paid'"
			http_request "/v1/instances/$(instance_of "$key")/published" | grep -o '/v1/links/[^"]*' >"$1/pay-$key"
		done
	done
	link_path order-Py-1 >"$1/read-link"
	link_path --start Hook >"$1/start-link"
	link_path head >"$1/revoked-link"
	ctl link revoke --instance head >/dev/null
	ctl token create shop --role app --workflows PyOrder >"$1/shop-token" 2>/dev/null
}

instance_of() { sql "SELECT id FROM pi_instance WHERE key = '$1'"; }
link_path() { ctl link create --ttl 3650d "$@" | grep -o '/v1/links/.*'; }
follow() { curl -sS --noproxy '*' "${@:2}" "$(head -n 1 "$data/http-endpoint")$(cat "$work/$1")"; } # FILE [OPTION...]

create_state_of_0_4() { # DIRECTORY
	echo 'workflow Hook(request: Json) -> Json { request }' >"$work/hook.flow"
	(cd "$work" && ctl process register hook.flow) >/dev/null || fail "cannot register the webhook"
	begin_orders "$1"
}

check_state_of_0_4() {
	local language build key
	for language in "${languages[@]}"; do
		for build in 1 2; do
			key=order-$language-$build
			same "the link of $key sends its signal" "$(follow "pay-$key" -d 7)" "{}"
			same "and the order ends on its build" "$(outcome_of "$key")" "[\"charged by $build\",7,\"shipped by $build\"]"
			same "its request gets the reply" "$(ctl workflow request "$key" total 100 --idempotency-key "$key")" 107
			same "its stream is whole" "$(ctl workflow stream "$key" progress)" chargingpaid
		done
	done
	same "labels select instances" "$(ctl workflow list --label build=1 -o jsonl | wc -l)" 2
	has "a read link works" "$(follow read-link)" '"state":"completed"'
	has "a start link works" "$(follow start-link -d hello)" '{"id":'
	has "a revoked link stays revoked" "$(follow revoked-link)" "has been revoked"
	has "a token keeps its scope" "$(with_token shop-token workflow start JsOrder)" JsOrder
	deploy_shop Py 3
	start_as order-Py-3 PyOrder
	same "a new build takes new instances" "$(sql "SELECT build FROM pi_instance WHERE key = 'order-Py-3'")" 3
	ctl workflow terminate order-Py-3 >/dev/null
	for language in "${languages[@]}"; do ctl job stop "shop_$language" >/dev/null; done
	until_true "the builds stop" sql_is 0 "SELECT count(*) FROM job WHERE name GLOB 'shop_*' AND finished_ms IS NULL"
}

# The repository comes from a cluster of its own, so that the other fixtures have no schedule that writes to it.
create_repository() { # DIRECTORY
	local data=$work/backed-up
	PATH=$(dirname "$CLUSTERCTL"):$PATH XDG_CACHE_HOME=$work/cache start_node
	printf compatible | ctl secret put password
	ctl kv put saved "by $release"
	run_job_of 0.3 keeper
	until_true "a task writes to its volume" starts_are keeper started
	ctl backup configure --repository "$1/repository" --password-secret password
	ctl backup run
	ctl job stop keeper
	until_true "the task stops" sql_is stopped "SELECT state FROM job WHERE name = 'keeper'"
	stop_node
}

check_repository() {
	local data=$work/from-repository from=(--repository "$work/repository" --password-file "$work/password")
	export XDG_CACHE_HOME=$work/cache
	printf compatible >"$work/password"
	use_quick_key "$work/repository" compatible
	local backups="1 backup"
	! since 0.11 || backups="2 backups" # `backup configure` has taken the first.
	has "the repository is sound" "$("$CLUSTERCTL" backup verify "${from[@]}" 2>&1)" "verified $backups"
	"$CLUSTERCTL" backup restore "${from[@]}" --data-dir "$data" >"$work/node.log" 2>&1 || fail "cannot restore the repository"
	start_node
	ctl backup restore --volumes "${from[@]}" >>"$work/node.log" 2>&1 || fail "cannot restore its volumes"
	same "its catalog is restored" "$(ctl kv get saved)" "by $release"
	until_true "and a new task finds the data in its volume" starts_are keeper "started started"
	ctl job stop keeper >/dev/null
	until_true "the task stops" sql_is stopped "SELECT state FROM job WHERE name = 'keeper'"
	stop_node
}
