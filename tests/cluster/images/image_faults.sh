#!/bin/bash
# Each request and each program of a pull fails in turn: at once, after a part of its output, and by hanging. The pull then
# succeeds after a retry or names the cause, and leaves nothing behind.
#   image_faults.sh CLUSTERD CLUSTERCTL
# shellcheck disable=SC2016,SC2034,SC2154 # commands for the tasks; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2 mode=unprivileged
# shellcheck source=/dev/null
. "$(dirname "$0")/images_lib.sh"

# These stand in for the programs. The file `failing` has PROGRAM ARGUMENT FAULT, where ARGUMENT is a pattern.
mkdir shims
for program in tar skopeo gzip; do
	cat >"shims/$program" <<END
#!/bin/bash
read -r program argument fault <"$work/failing"
[ "\$program" = $program ] && [[ " \$* " = *\ \$argument\ * ]] || exec $(command -v $program) "\$@"
[ "\$fault" != hang ] || sleep 600
[ "\$fault" != cut ] || $(command -v $program) "\$@" 2>/dev/null | head -c 20
echo "the disk has a bad block" >&2
printf 'main.run()\n\t/src/main.go:%s\n' {1..30} >&2
exit 1
END
done
chmod +x shims/*
echo >failing
start_registry registry
start_proxy front
PATH=$work/shims:$PATH start_node --image-timeout 3s

serial=0
# Makes an image that no node has, with a new layer on top of busybox.
fresh() {
	serial=$((serial + 1))
	make_image new.tar '{"platforms": ["s390x", "own"]}' base "file:mark-$serial"
	[ "${1:-}" = archive ] || push new.tar "$registry/app:$serial"
}
is_tidy() { no_partial_image && [ -z "$(find /proc/[0-9]*/cwd -maxdepth 0 -lname "$data/images/*" 2>/dev/null)" ]; }
# attempt KIND FAULT TIMES: prints what a step in a new image says.
attempt() {
	echo "$*" >front/fault
	step "image = \"$proxy/app:$serial\"" 'ls /mark-*'
}

# --- One failure of each request
for kind in ping token tag index manifest redirect config layer; do
	for fault in 503 cut hang; do
		fresh
		said=$(attempt $kind $fault 1)
		same "the fault $fault has hit the request $kind" "$(cat front/fault)" ""
		same "it is retried" "$said" "/mark-$serial"
		until_true "and leaves nothing" is_tidy
	done
done
has "the log has each retry" "$(cat node.log)" "has answered with an error (HTTP 503); trying again in 0.5 s"

# --- Failures that last
fresh
has "a rate limit is named" "$(attempt index 429 9)" "limits the rate of pulls (HTTP 429: the allowance is used up)"
same "after four attempts" "$(cat front/fault)" "index 429 5"
has "so is an error" "$(attempt layer 503 9)" "has answered with an error (HTTP 503) (4 attempts)"
has "a broken connection" "$(attempt layer cut 9)" "the connection to the registry broke"
has "damage" "$(attempt layer damage 9)" "has sent damaged data"
has "and silence" "$(attempt layer hang 9)" "has sent nothing for 3 s"
has "a missing layer is not retried" "$(attempt layer 404 9)$(cat front/fault)" "layer 404 8"
until_true "they leave nothing" is_tidy

# --- The same through skopeo, which a setting that only it knows brings in
mkdir -p .config/containers
printf '[[registry]]\nlocation = "%s"\nmirror-by-digest-only = true\n' "$proxy" >.config/containers/registries.conf
has "skopeo's wait does not hide a rate limit" "$(attempt index 429 99)" "limits the rate of pulls"
for fault in 503 cut hang; do
	fresh
	: >front/requests
	same "skopeo is run again after the fault $fault" "$(attempt layer $fault 1)$(cat front/fault)" "/mark-$serial"
	same "and nothing else has asked the registry" "$(grep -c HEAD front/requests)" 0
done
until_true "it leaves nothing" is_tidy

# --- The programs that unpack an archive. They may be silent for ten timeouts.
stop_node
PATH=$work/shims:$PATH start_node --image-timeout 500ms
fresh archive
for call in "tar -xf" "skopeo --config" "skopeo copy" "skopeo --raw?--raw" "gzip -dcf"; do
	for fault in fail cut hang; do
		echo "$call $fault" >failing
		said=$(step 'image = "oci-archive:new.tar"' true)
		[ $fault = hang ] && cause=" made no progress" || cause=": the disk has a bad block"
		has "$call: the fault $fault is named" "$said" "${call% *}$cause"
		same "without the stack trace" "$(grep -c 'main\.' <<<"$said")" 0
		until_true "and leaves nothing" is_tidy
	done
done
echo >failing
same "then the archive runs" "$(step 'image = "oci-archive:new.tar"' 'ls /mark-*')" "/mark-$serial"
stop_node
finish
