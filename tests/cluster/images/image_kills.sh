#!/bin/bash
# kill -9 during pulls and starts: while each helper program runs, and at random times. SEED=N repeats the times.
#   image_kills.sh CLUSTERD CLUSTERCTL [unprivileged]
# shellcheck disable=SC2016,SC2034,SC2154 # commands for eval; variables of the sourced file
CLUSTERD=$1 CLUSTERCTL=$2 mode=${3:-root}
# shellcheck source=/dev/null
. "$(dirname "$0")/images_lib.sh"
RANDOM=${SEED:=1}
echo "SEED=$SEED"

# Whoever takes the file gates/PROGRAM writes its process id to gates/waiting, and waits there to be killed.
mkdir -m 777 gates
mkdir wrappers
for program in skopeo gzip tar "$back_end"; do
	cat >"wrappers/$program" <<END
#!/bin/sh
if /bin/rm "$work/gates/$program" 2>/dev/null; then echo \$\$ >"$work/gates/waiting"; exec /bin/sleep 300; fi
exec $(command -v "$program") "\$@"
END
	chmod +x "wrappers/$program"
done
PATH=$work/wrappers:$PATH
echo '{{ secret("word") }}' >word.in
start_node
printf the-word | ctl secret put word >/dev/null

round=0
begin() {
	round=$((round + 1))
	echo $round >base/round
	make_image app.tar "{\"Cmd\": [\"sleep\", \"600\"], \"Env\": [\"ROUND=$round\"]}" base
	service app 'image = "oci-archive:app.tar" ports = {p: {to: 80}} templates = {"/word": "word.in"}
		update = {drain: 0s} stop_grace = 0s' >/dev/null || fail "cannot run the job"
}
strike() { # clusterd, or the name of other processes, which need not exist yet
	if [ "$1" = clusterd ]; then
		kill_node
		start_node
	else
		processes "$1" | xargs -r kill -9 2>/dev/null
	fi
}
recovers() { # WHEN
	patience=60 until_true "$1, the task runs" eval '[ "$(beside app "echo \$ROUND \$(cat /word)")" = "$round the-word" ]'
	stop_job app
	until_true "and no process or partial image is left" eval 'nothing_runs && no_partial_image'
	same "and no mount" "$(grep -ls " $data/" /proc/[0-9]*/mountinfo)" ""
}

for point in skopeo:clusterd-pull gzip:clusterd-pull tar:clusterd-pull "$back_end":clusterd-{super,mon,net}; do
	for victim in clusterd "${point#*:}" itself; do
		[[ $point != *:clusterd-[mn]* || $victim = clusterd-* ]] || continue
		rm -f gates/waiting
		touch "gates/${point%:*}"
		begin
		until_true "${point%:*} is reached" test -s gates/waiting
		held=$(cat gates/waiting)
		if [ "$victim" = itself ]; then kill -9 "$held"; else strike "$victim"; fi
		# A start goes on without the daemon, and notices the end of its forwarder only once it is complete.
		case $point:$victim in "$back_end":*:clusterd | *:clusterd-net) kill -9 "$held" ;; esac
		until_true "it does not outlive that" test ! -e "/proc/$held/exe"
		recovers "after kill -9 of $victim during ${point%:*}"
	done
done

victims=(clusterd clusterd clusterd-pull clusterd-super clusterd-mon "$holder")
for victim in "${victims[@]}" "${victims[@]}"; do
	begin
	sleep "0.$((RANDOM % 4))$((RANDOM % 10))"
	strike "$victim"
	recovers "after kill -9 of $victim at a random time"
done
stop_node
until_true "nothing outlives the node" nothing_runs
finish
