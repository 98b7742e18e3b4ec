#!/bin/bash
# `up --build` under Docker and on one node, for three services that are built from one image of 128 MB.
#   compose_build.sh BUILD [ROUNDS]
#
# It needs root, and starts a private engine. Each round times an unchanged `up`, and then the interval from an `up` after
# a one-line change until all services answer with it. The sides make different changes, so neither builds for the other.
set -euo pipefail
[ "$1" = --inside ] || exec "$(dirname "$0")/../../tests/docker/with_engine" --node "$1" bash "$0" --inside "${2:-5}"
declare -A ports=([docker]=810 [clusterctl]=820)

now() { echo $((${EPOCHREALTIME/./} / 1000)); }
up() { "$side" compose up --build -d &>"$WORK/up.log" || { cat "$WORK/up.log" && exit 1; }; }
await_page() {
	local deadline=$((SECONDS + 120))
	for n in 1 2 3; do
		until [ "$(curl -s -m 0.2 "http://10.77.0.1:${ports[$side]}$n/page")" = "$side $round" ]; do
			[ $SECONDS -lt $deadline ] || { echo "$side: s$n does not answer" && exit 1; }
			sleep 0.05
		done
	done
}

for side in docker clusterctl; do
	mkdir "$WORK/bench-$side" && cd "$WORK/bench-$side"
	head -c 128000000 /dev/urandom >libraries
	printf '%s\n' 'FROM idle' 'COPY libraries /' 'COPY page /srv/' 'CMD ["httpd", "-f", "-h", "/srv"]' >Dockerfile
	echo services: >compose.yaml
	for n in 1 2 3; do echo "  s$n: {build: ., ports: ['${ports[$side]}$n:80']}" >>compose.yaml; done
done
for round in $(seq 0 "$2"); do # round 0 fills the caches
	for side in docker clusterctl; do
		cd "$WORK/bench-$side"
		echo "$side $round" >page
		sync -f .
		start=$(now)
		up &
		await_page
		changed=$(($(now) - start))
		wait $!
		start=$(now)
		up
		[ "$round" = 0 ] || echo "$side: unchanged $(($(now) - start)) ms, changed $changed ms"
	done
done
clusterctl compose down 2>/dev/null
