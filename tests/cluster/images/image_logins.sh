#!/bin/bash
# The cluster's logins, credential helpers, mirrors and TLS.
#   image_logins.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2 mode=unprivileged
# shellcheck source=/dev/null
. "$(dirname "$0")/images_lib.sh"

serial=0
fresh() {
	serial=$((serial + 1))
	make_image new.tar '{}' base "file:mark-$serial"
	push new.tar "$registry/library/app:$serial"
}
in_image() { step "image = \"$1:$serial\" ${2:-}" 'ls /mark-*; env | grep SECRET; true'; }
configure() { printf '%s\n' "$@" >.config/containers/registries.conf; }
mkdir -p helpers .config/containers
start_registry registry
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=test -keyout key.pem -out cert.pem \
	-addext subjectAltName=DNS:registry.test 2>/dev/null || fail "cannot make a certificate"
cat cert.pem key.pem >both.pem
start_proxy secure "$work/both.pem"
secure=$proxy
start_proxy front
PATH=$work/helpers:$PATH SSL_CERT_DIR=/etc/ssl/certs HTTPS_PROXY=http://$secure SSL_CERT_FILE=$work/cert.pem start_node
app=$proxy/library/app

# --- One login for a registry
password='se"same\ open:1'
printf robot:%s "$password" >front/login
fresh
has "a refusal names the remedy" "$(in_image "$app")" "clusterctl registry login"
has "a login needs a host" "$(ctl registry login https://x.test -u robot 2>&1 </dev/null)" "is not a registry"
has "and a user" "$(ctl registry login "$proxy" 2>&1 </dev/null)" "needs --username"
has "a wrong password gets a warning" "$(ctl registry login "$proxy" -u robot 2>&1 <<<mistaken)" "password is wrong; log in again"
same "the right one gets none" "$(ctl registry login "$proxy" --username robot <<<"$password" 2>&1; echo $?)" 0
same "a step uses the login, and does not get it" "$(in_image "$app")" "/mark-$serial"
fresh
same "so does a job" "$(task "image = \"$app:$serial\" exec = [\"sh\", \"-c\", \"ls /mark-*; env | grep SECRET; true\"]")" "/mark-$serial"
same "it is not on disk" "$(grep -rlasF "$password" "$data" node.log)" ""
printf robot:mistaken | ctl secret put other >/dev/null
has "image_secret replaces it" "$(in_image "$app" 'image_secret = "other"')" "denies access"
ctl registry logout "$proxy" || fail "cannot log out"
has "a logout ends it" "$(in_image "$app")" "denies access"
ctl registry login -u me <<<"$password" >/dev/null
has "the default is the registry of short names" "$(ctl secret list)" "clusterd.registry.docker.io"
ctl registry logout
ctl registry login -u me registry-1.docker.io <<<"$password" >/dev/null
has "whose host shares its login" "$(ctl secret list)" "clusterd.registry.docker.io"

# --- Credential helpers
helper() { printf '#!/bin/sh\n%s\n' "$2" >"helpers/docker-credential-$1" && chmod +x "helpers/docker-credential-$1"; }
configure 'credential-helpers = [ "containers-auth.json", # the logins' '"none", "cloud" ]'
helper none 'echo credentials not found in native keychain; exit 1'
has "a missing helper is named, and no package" "$(in_image "$app" | grep -v package)" "docker-credential-cloud is not installed"
helper cloud 'echo the role has expired; exit 1'
has "so is its failure" "$(in_image "$app")" "docker-credential-cloud: the role has expired"
for user in robot '<token>'; do
	printf '%s:for-%s' "$user" "$proxy" >front/login
	helper cloud "printf '{\"Username\": \"$user\", \"Secret\": \"for-%s\"}' \"\$(cat)\""
	fresh
	same "a helper gives the login of $user" "$(in_image "$app")" "/mark-$serial"
done
rm front/login

# --- Refusals
configure ''
echo token 503 4 >front/fault
has "a token service that fails is named" "$(in_image "$app")" "the token service $proxy of $proxy has answered with an error"
echo 403 0 the token has expired >front/refusal
has "a refusal has the registry's reason" "$(in_image "$app")" "HTTP 403: the token has expired"
echo 429 3600 no more today >front/refusal
has "a long Retry-After is reported" "$(in_image "$app" | grep 'no more today')" "a wait of 3600 s"
echo 429 3 not so fast >front/refusal
in_image "$app" >waited &
until_true "a short one is honored" grep -q 'trying again in 3 s' node.log
rm front/refusal
wait $!
same "and the lookup then succeeds" "$(cat waited)" "/mark-$serial"

# --- TLS. The proxy answers for every host itself.
configure ''
fresh
same "a registry with TLS is reached through HTTPS_PROXY" "$(in_image registry.test/library/app)" "/mark-$serial"
has "its certificate must fit" "$(in_image other.test/library/app)" "does not trust the registry's certificate"

# --- Mirrors
configure '[[registry]]' 'prefix = "registry.test/team"' 'location = "registry.test/library"' \
	'[[registry.mirror]]' "location = \"$proxy/empty\"" '[[registry.mirror]]' "location = '$proxy/library'"
fresh
: >secure/requests
same "the first mirror that has an image is used" "$(in_image registry.test/team/app)$(cat secure/requests)" "/mark-$serial"
fresh
echo layer 404 99 >front/fault
same "and the registry for what it lacks" "$(in_image registry.test/team/app)" "/mark-$serial"
same "which was one layer" "$(grep -E 'tag|manifest|config|layer' secure/requests)" "GET layer"
rm front/fault
fresh
touch front/page
same "a mirror that answers with a page is left" "$(in_image registry.test/team/app)" "/mark-$serial"
rm front/page

# --- A login follows the host that is contacted, with curl and with skopeo
printf robot:for-the-proxy >front/login
ctl registry login registry.test -u robot <<<for-the-proxy >/dev/null
configure '[[registry]]' 'prefix = "registry.test/team"' "location = \"$proxy/library\""
has "the login for a name does not go to its location" "$(in_image registry.test/team/app)" "$proxy denies access"
ctl registry login "$proxy" -u robot <<<for-the-proxy >/dev/null
fresh
same "the location's own does" "$(in_image registry.test/team/app)" "/mark-$serial"
for setting in '' 'pull-from-mirror = "all"'; do
	configure '[[registry]]' 'location = "registry.test/team"' '[[registry.mirror]]' "location = \"$proxy/library\"" 'insecure = true' "$setting"
	fresh
	same "so does a mirror's, beside an image_secret ($setting)" "$(in_image registry.test/team/app 'image_secret = "other"')" "/mark-$serial"
done
rm front/login
ctl registry logout "$proxy"

# --- What only skopeo implements still holds
configure '[[registry]]' "location = \"$proxy\"" 'blocked = true'
has "a registry can be blocked" "$(in_image "$app")" "is blocked"
configure $'# a comment\r[[registry]]\rblocked = true'
has "a comment that ends in CR hides no settings" "$(in_image "$app")" "registries.conf"
configure 'garbage ['
has "doctor names a file that skopeo cannot read" "$(ctl doctor 2>&1 | grep -E ' images +no')" "registries.conf"
configure ''
echo "{\"default\": [{\"type\": \"insecureAcceptAnything\"}], \"transports\": {\"docker\": {\"$app\": [{\"type\": \"reject\"}]}}}" \
	>.config/containers/policy.json
fresh
has "a signature policy applies" "$(in_image "$app")" "rejected by policy"
stop_node
finish
