#!/bin/bash
# Every kind of damage to every file of the data directory, on a single node and on one of three servers. No acknowledged
# write is lost: the node repairs itself, or refuses to start and names a remedy that works.
#   lost_files.sh CLUSTERD CLUSTERCTL one|three [KIND OF DAMAGE]
CLUSTERD=$1 CLUSTERCTL=$2 size=$3
# shellcheck source=tests/cluster/lib/node.sh
. "$(dirname "$0")/../lib/node.sh"
# shellcheck source=tests/cluster/lib/nodes.sh
. "$(dirname "$0")/../lib/nodes.sh"

# SEGMENT is the last segment of the log. Once the log was lost, the catalog must be downloaded, so it comes twice.
# FILES, how the node ends before the damage, and what follows: on a single node whose log is complete, on one whose log
# begins after a backup, and on one of three servers.
#   starts: with all data, as the same member    rejoins: with all data, as a new member
#   salvage: it refuses, and --salvage has all data    backup: it refuses, and asks for a backup
table='
catalog.db      stop  starts   backup   starts
catalog.db-wal  kill  starts   starts   starts
vote            kill  starts   starts   rejoins
log             stop  salvage  salvage  rejoins
SEGMENT         stop  salvage  salvage  rejoins
catalog.db      stop  -        -        starts
witness         kill  starts   starts   starts
OTHERS          kill  starts   starts   starts
catalog.db-sums kill  starts   starts   -
servers         kill  -        -        starts'
others='catalog.db-shm token http-endpoint lock'
kinds=${4:-deleted empty truncated flipped older}

flip() { # FILE OFFSET
	local byte
	byte=$(od -An -tu1 -j "$2" -N 1 "$1")
	printf '%b' "\\0$(printf %o $((byte ^ 8)))" | dd of="$1" bs=1 seek="$2" conv=notrunc status=none
}
# damage KIND PATH OLDER_PATH
damage() {
	local bytes offset
	if [ -d "$2" ] && [ "$1" = empty ]; then
		rm "$2"/*
		return
	fi
	bytes=$(stat -c %s "$2") || fail "$2 does not exist"
	case $1 in
	deleted) rm -r "$2" ;;
	empty) : >"$2" ;;
	truncated) truncate -s $((bytes > 400 ? 200 : bytes / 2)) "$2" ;;
	flipped)
		# In a stored value if there is one: SQLite does not notice that.
		offset=$(grep -boa "pay $round" "$2" | head -n 1 | cut -d : -f 1)
		[ "$bytes" -eq 0 ] || flip "$2" "${offset:-$((bytes / 4))}"
		;;
	older) rm -r "$2" && cp -a "$3" "$2" ;;
	esac
}
damage_files() { # KIND FILES DIRECTORY OLDER_DIRECTORY
	local file
	for file in ${2/OTHERS/$others}; do
		[ "$file" != SEGMENT ] || file=log/$(basename "$(printf '%s\n' "$3"/log/*.seg | tail -n 1)")
		damage "$1" "$3/$file" "$4/$file"
	done
}
applies() { [ "$2" != log ] || [[ $1 == @(deleted|empty|older) ]]; } # KIND FILES: a directory has no bytes

round=1000
write() { of "$1" kv put invoice "pay $((++round))" >/dev/null || fail "cannot write"; }
has_data() { [ "$(timeout=5s of "$1" --consistency local kv get invoice 2>/dev/null)" = "pay $round" ]; }
end_member() { if [ "$2" = stop ]; then stop_member "$1"; else kill_member "$1"; fi; }
id_of() { od -An -tu8 -j 32 -N 8 "$work/$1/vote"; }

# --- a single node ---

# Leaves the directories NAME.older, NAME.stop and NAME.kill.
prepare() {
	start "$1"
	write "$1"
	kill_member "$1"
	cp -a "$work/$1" "$work/$1.older"
	for how in kill stop; do
		rm "$work/$1/endpoint"
		start "$1"
		[ $how = stop ] || write "$1"
		until_true "the node has the data" has_data "$1"
		end_member "$1" $how
		cp -a "$work/$1" "$work/$1.$how"
	done
}
starts_with_data() { # WHAT
	rm -f "$work/n/endpoint"
	start n
	until_true "$1" has_data n
	kill_member n
}
check_alone() { # NAME FILES HOW KIND OUTCOME
	local what="$1: $2 $4" said
	rm -rf "$work/n" "$work/saved.db"
	cp -a "$work/$1.$3" "$work/n"
	damage_files "$4" "$2" "$work/n" "$work/$1.older"
	[ "$5" != starts ] || { starts_with_data "$what: starts" && return; }
	for attempt in first second; do
		said=$(timeout $((20 * slowness)) "$CLUSTERD" --data-dir "$work/n" --listen 127.0.0.1:0 2>&1)
		[[ $? = 1 && $said == *"$5"* ]] || fail "$what: the $attempt start does not refuse with advice: $said"
	done
	[ "$5" = salvage ] || { ok "$what: refuses" && return; }
	"$CLUSTERD" --data-dir "$work/n" --salvage "$work/saved.db" >>"$work/n.log" 2>&1 || fail "$what: no salvage"
	rm -r "$work/n"
	"$CLUSTERCTL" snapshot restore "$work/saved.db" --data-dir "$work/n" >>"$work/n.log" 2>&1 || fail "$what: no restore"
	starts_with_data "$what: refuses, and is salvaged"
}
check_all_alone() { # NAME COLUMN
	local row kind
	while read -r -a row; do
		for kind in $kinds; do
			if [ "${row[$2]}" != - ] && applies "$kind" "${row[0]}"; then
				check_alone "$1" "${row[0]}" "${row[1]}" "$kind" "${row[$2]}" </dev/null
			fi
		done
	done <<<"${table#?}"
}

# --- one of three ---

is_member_again() { has_data a && voters_are 3 b && timeout=5s of a status --wait >/dev/null 2>&1; }
check_member() { # FILES HOW KIND OUTCOME
	local before outcome=starts
	before=$(id_of a)
	if [ "$3" = older ]; then
		kill_member a
		rm -rf "$work/older" && cp -a "$work/a" "$work/older"
		restart a
	fi
	write b
	until_true "a has the write" has_data a >/dev/null
	end_member a "$2"
	damage_files "$3" "$1" "$work/a" "$work/older"
	restart a # without --join
	until_true "$1 $3: a has all data and votes" is_member_again >/dev/null
	[ "$(id_of a)" = "$before" ] || outcome=rejoins
	same "$1 $3: $4" $outcome "$4"
}

if [ "$size" = one ]; then
	prepare complete
	check_all_alone complete 2
	"$CLUSTERD" --data-dir "$work/complete" --salvage "$work/base.db" >/dev/null || fail "cannot salvage"
	"$CLUSTERCTL" snapshot restore "$work/base.db" --data-dir "$work/partial" >/dev/null 2>&1 || fail "cannot restore"
	prepare partial
	check_all_alone partial 3
else
	start a --expect 3
	start b --expect 3 --join "$(address_of a)"
	start c --expect 3 --join "$(address_of a)"
	until_true "three nodes form a cluster" agree a b c
	of a leader transfer b || fail "b cannot lead"
	while read -r files how _ _ outcome; do
		for kind in $kinds; do
			[ "$outcome" != - ] || continue
			! applies "$kind" "$files" || check_member "$files" "$how" "$kind" "$outcome" </dev/null
		done
	done <<<"${table#?}"
	grep -q "replaced it with a snapshot" "$work/a.log" || fail "no catalog was downloaded"
fi
finish
