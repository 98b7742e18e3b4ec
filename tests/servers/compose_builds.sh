#!/bin/bash
# Builds with a real engine: what is built, exported and restarted.
#   tests/docker/with_engine --node BUILD compose_builds.sh
# With CLUSTERD_BUILD_0_11, the client of that release deploys the project first.
# shellcheck disable=SC2016 # commands for the tasks
set -u
here=$(cd "$(dirname "$0")" && pwd)
mkdir -p "$WORK"/builds/{bin,shop/{base,web}} && cd "$WORK/builds/shop" || exit 1
log=$WORK/builds/log calls=$WORK/builds/calls
printf '#!/bin/sh\necho "$*" >>%s\nexec %s "$@"\n' "$calls" "$(command -v docker)" >../bin/docker
chmod +x ../bin/docker
PATH=$WORK/builds/bin:$PATH

fail() { echo "FAILED: $*" && tail -n 30 "$log" && exit 1; }
same() { if [ "$2" = "$3" ]; then echo "ok: $1"; else fail "$1: '$2' is not '$3'"; fi; }
said() { if grep -q -e "$2" "$log"; then echo "ok: $1"; else fail "$1: nothing says '$2'"; fi; }
compose() { : >"$calls" && "${client:-clusterctl}" --timeout 120s compose "$@" &>"$log" </dev/null; }
up_as_is() { compose up --wait "$@" || fail "up $*"; }
up() { up_as_is --build "$@"; }
inside() { clusterctl compose -p "${PWD##*/}" exec "$1" sh -c "$2" </dev/null; }
tasks() { clusterctl sql 'SELECT count(*) FROM allocation' | tail -n +2 | xargs; }
exports() { grep -c '^save' "$calls"; }
quick='x-clusterd: {update: {min_healthy: 100ms}}'

printf '%s\n' 'FROM idle' 'ARG MODE=a&b' 'ENV MODE=$MODE' 'VOLUME /state' 'EXPOSE 80' \
	'HEALTHCHECK --interval=1s CMD true && true' 'COPY page /page' >web/Dockerfile
echo one >web/page
{ echo services: && printf "  %s: {build: web, $quick}\n" a b; } >compose.yaml
client=${CLUSTERD_BUILD_0_11:+$CLUSTERD_BUILD_0_11/tools/clusterctl/clusterctl} up
before=$(tasks)
if [ -n "${CLUSTERD_BUILD_0_11:-}" ]; then
	compose up --wait && fail "up has accepted a project of release 0.11"
	said "up names the services that it would no longer build" '^- a, b: .* no longer build'
fi
up --like-docker
same "an unchanged up exports and restarts nothing" "$(exports) $(tasks)" "0 $before"
clusterctl token create builder --role write >../token
up --address 10.77.0.1:7001 --token-file ../token
same "nor does that of the role write" "$(exports) $(tasks)" "0 $before"
sed -i 's/a: {/a: {image: "renamed:2", /' compose.yaml
up
same "nor does another tag" "$(exports) $(tasks)" "0 $before"
docker compose config | docker compose -f - config --no-interpolate --format json >../project.json
up --json ../project.json
same "nor a build without Compose's labels" "$(exports) $(tasks)" "0 $before"
echo two >web/page
up
same "a new image is exported once" "$(exports) $(inside a 'cat /page') $(inside b 'cat /page')" "1 two two"
echo one >web/page
up
same "an earlier image is not exported again" "$(exports) $(inside b 'cat /page')" "0 one"
sed -i 's/b: {build: web/b: {build: {context: web, args: {MODE: new}, tags: [extra], extra_hosts: ["h=10.0.0.1"]}/' compose.yaml
up
same "a setting alone is a change" "$(inside a 'echo $MODE') $(inside b 'echo $MODE')" "a&b new"
same "Compose applies every key of build" "$(docker images -q extra | wc -l) $(grep -c ^warning "$log")" "1 0"
docker compose config --format json >../project.json
compose build --json ../project.json b || fail "build --json"
said "our own translation names what it ignores" 'services.b.build.extra_hosts'
compose convert --dir ../converted || fail convert
said "convert builds an image that Docker has" "a: building with"
same "convert writes whole archives" "$(tar -tf ../converted/.compose/shop_a.tar manifest.json)" manifest.json
compose down

mv ../shop ../layers && cd ../layers || exit 1
printf 'FROM idle\nCOPY library /library\n' >base/Dockerfile
sed -i 's/FROM idle/FROM own-base/' web/Dockerfile
printf '%s\n' services: "  web: {build: web, depends_on: [base], $quick}" "  base: {build: base, image: own-base, $quick}" >compose.yaml
for version in old new; do
	echo $version >base/library
	up
	same "a build has the $version image of a dependency" "$(inside web 'cat /library')" $version
done
before=$(tasks)
echo 'RUN false' >>base/Dockerfile
compose up --wait --build
same "a failed build changes nothing" "$? $(tasks)" "1 $before"
printf '%s\n' services: "  Upper: {build: web}" >../upper.yaml
compose -f ../upper.yaml --project-directory . build || fail "a name that is no valid tag"
compose down

mv ../layers ../policy && cd ../policy || exit 1
published=127.0.0.1:5000/published
{ docker build -q --build-arg MODE=published -t $published web && docker push -q $published; } &>"$log" || fail "cannot publish"
printf '%s\n' services: "  web: {build: web, image: $published, $quick}" >compose.yaml
up_as_is --pull always
same "--pull always pulls" "$(inside web 'echo $MODE')" published
compose build --quiet --build-arg MODE=given || fail build
same "build --quiet prints no steps" "$(grep -c COPY "$log")" 0
up_as_is
same "up takes the image that build has made" "$(inside web 'echo $MODE')" given
up
same "up --build builds" "$(inside web 'echo $MODE')" "a&b"
docker rmi $published >/dev/null
up_as_is
same "a missing image is pulled first" "$(inside web 'echo $MODE')" published
sed -i 's/published/unpublished/' compose.yaml
up_as_is
same "and built if that fails" "$(inside web 'echo $MODE')" "a&b"
compose down

cd .. || exit 1
# shellcheck source=/dev/null
. "$here/../cluster/compose/rebuilds_lib.sh"
base=127.0.0.1:5000/rebuilt-base # which BuildKit pulls without listing it
new_base() {
	{ printf 'FROM idle\nRUN echo %s >/release\n' $RANDOM | docker build -q -t $base - && docker push -q $base; } &>"$log" ||
		fail "cannot publish the base"
	forget_builds
}
forget_builds() { { docker image prune -af && docker builder prune -af; } &>"$log" || fail "cannot prune"; }
stamp() { clusterctl compose exec web cat /stamp </dev/null; }
new_base
check_rebuilds
