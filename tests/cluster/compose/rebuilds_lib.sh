# Checks that a build without the builder's cache updates a service only if its inputs have changed. The caller defines
# `same`, `up [OPTION...]`, `compose`, `stamp`, which prints /stamp of the service web, and `forget_builds`, which drops
# the builder's cache and the images that it has built. `new_base` changes the image $base.
# shellcheck shell=bash disable=SC2154 # variables of the caller
is_updated() { # yes|no WHAT [OPTION...]
	local before=$last_stamp
	up "${@:3}"
	last_stamp=$(stamp)
	same "$2" "$(if [ "$last_stamp" = "$before" ]; then echo no; else echo yes; fi)" "$1"
}
cold() { forget_builds && is_updated "$@"; }

check_rebuilds() {
	local last_stamp=''
	mkdir -p first/web/files && cd first || exit 1
	printf '%s\n' "FROM $base" 'ARG MODE' 'RUN cat /proc/sys/kernel/random/uuid >/stamp' 'COPY files /files' \
		'CMD ["sleep", "1000"]' >web/Dockerfile
	echo one >web/files/page
	echo files/ignored >web/.dockerignore
	printf '%s\n' 'name: rebuilt' 'services:' \
		'  web: {build: {context: web}, stop_signal: KILL, x-clusterd: {update: {min_healthy: 100ms}}}' >compose.yaml
	is_updated yes "the first build is deployed"
	cp -r ../first ../second && cd ../second || exit 1
	touch web/unused web/files/ignored
	forget_builds
	up --dry-run
	is_updated no "another checkout without a cache updates nothing, as its dry run has said"
	is_updated no "nor does its next up"
	compose build --no-cache
	is_updated yes "an image of build --no-cache is deployed"
	cold no "and is then the one that is kept"
	echo two >web/files/page
	cold yes "a file's content is a change"
	chmod +x web/files/page
	cold yes "so is its mode"
	sed -i 's/context: web/&, args: {MODE: new}/' compose.yaml
	cold yes "an argument"
	sed -i 's/>.stamp/& \&\& true/' web/Dockerfile
	cold yes "an instruction"
	new_base
	cold yes "and the base image"
	sed -i 's/context: web/&, no_cache: true/' compose.yaml
	up
	last_stamp=$(stamp)
	is_updated yes "no_cache always gives a new image"
	compose down
}
