# shellcheck shell=bash
# A script with background jobs evaluates this file first. Its `wait` then succeeds only if it has seen each of its jobs
# succeed, and the script ends with a `wait` for the jobs that it has not killed.
#
# Bash drops a finished job from its list if a signal has killed the job, if `jobs` has shown it, and within $(...). It then
# remembers only the code of the job's last process, which says too little about a pipe. So a DEBUG trap notes each job by
# its first process, and `wait` fails for a pipe that bash has dropped. The script must be read from a file, or bash drops
# every finished job.

# Under `set -u`, bash 4.4 cannot read $! before the first job.
: &
# shellcheck disable=SC2218 # This is the builtin.
command wait $!
exec 252>&2
CHILD_MAX=32768 _newest=$! _self=$$
# The index is the id of a job's first process. A subshell inherits the arrays, so _shell says whose job it is.
_shell=() _last=() _saved=() _killed=()
# The index is a value of $!. A loose one is in no job: it is a process substitution, or a part of a pipe that is being
# started or has already been dropped.
_first=() _loose=()

# The option -h only spares the job a SIGHUP, which a script never sends.
_is_listed() { command disown -h "$1" 2>/dev/null; }
_is_alive() { command kill -0 "$1" 2>/dev/null; }

# A loose process that has ended counts as a job whose last process is unknown.
_sort_loose() {
	local _id
	for _id in "${!_loose[@]}"; do
		if ! _is_listed "$_id"; then
			! _is_alive "$_id" || continue
			_shell[_id]=$BASHPID _last[_id]=0
		fi
		unset '_loose[_id]'
	done
}

_note_job() {
	local IFS=$'\n' _id _listed _known=$_newest
	_newest=$!
	if ((BASHPID != _self)); then # A new subshell has inherited $!, unless it has already started a job.
		_self=$BASHPID _loose=()
		(($! != _known)) && _is_listed $! || return 0
	fi
	! _is_listed $! || _listed=$(jobs -p) # This substitution can make bash drop the job.
	_is_listed $! || { _loose[$!]=1 && return; }
	_sort_loose
	for _id in $_listed; do # The trap does not run between two jobs that are subshells.
		: "${_shell[_id]=$BASHPID}"
	done
	_shell[_id]=$BASHPID _last[_id]=$! _first[$!]=$_id
}

_forget() { unset "_first[${_last[$1]-0}]" "_shell[$1]" "_last[$1]" "_saved[$1]" "_loose[$1]" "_killed[$1]"; }

# Reads the results of the finished pipes before `jobs` drops them.
_save_pipes() {
	local _id
	for _id in "${!_last[@]}"; do
		((_shell[_id] == BASHPID && _last[_id] != _id)) || continue
		_is_alive "$_id" || _is_alive "${_last[_id]}" || ! _is_listed "$_id" ||
			{ command wait "$_id" && _saved[_id]=0 || _saved[_id]=$?; }
	done
}

# Runs a builtin that takes some jobs off the list. If more have left than it can have taken, bash has dropped the others.
_taking() { # MOST BUILTIN ARGUMENT...
	local _id _before=() _gone=() _code=0
	jobs -p >/dev/null # This removes the jobs that have been reported.
	for _id in "${!_shell[@]}"; do
		! _is_listed "$_id" || _before+=("$_id")
	done
	command "${@:2}" || _code=$?
	jobs -p >/dev/null
	for _id in "${_before[@]}"; do
		_is_listed "$_id" || _gone+=("$_id")
	done
	((${#_gone[@]} > $1)) || for _id in "${_gone[@]}"; do _forget "$_id"; done
	return $_code
}

# Waits for each id, and leaves the last failure in _failure. It fails only if a signal has interrupted it.
_await() { # IGNORED_CODES ID...
	local _id _asked _code _lost
	for _id in "${@:2}"; do
		_id=${_first[_id]-$_id} _asked=$_id
		_lost=-1 # This code would mean that bash no longer knows the result.
		if [[ ! -v _saved[_id] && -v _shell[_id] ]] && ! _is_listed "$_id"; then
			((${_last[_id]-0} == 0)) && _lost=127 || _asked=${_last[_id]}
			((_asked == _id)) || _lost=0
		fi
		_code=${_saved[_id]-}
		[[ $_code ]] || { command wait "$_asked" && _code=0 || _code=$?; }
		if ((_code > 128)) && _is_alive "$_asked"; then return "$_code"; fi
		if ((_code == _lost)); then
			_failure=1 _cause="a signal has killed a program of a background pipe, or bash has forgotten how the pipe ended,"
			_cause+=" as it does within \$(...); it remembers a pipe that is written as (a | b) &"
			_is_silent=
		elif ((${_last[_id]-1} == 0 && (_code < 128 || _code == 141))); then
			: # It was a process substitution, which reports its own failure.
		elif [[ " 0 $1 " != *" $_code "* ]]; then
			_failure=$_code _cause="a background command has failed with the exit code $_code"
		fi
		_forget "$_id"
	done
}

# Reads the ids of the listed jobs. SIGTERM means that a job was no longer wanted.
_await_all() {
	local _id _own=()
	while read -r _id; do
		: "${_shell[_id]=$BASHPID}"
	done
	_sort_loose
	for _id in "${!_shell[@]}"; do
		((_shell[_id] != BASHPID)) || _own+=("$_id")
	done
	_loose=()
	_await 143 "${_own[@]}" 2>/dev/null
}

_wait_for_all() {
	local _code=0 _restore=-u
	! shopt -q lastpipe || _restore=-s
	shopt -s lastpipe
	jobs -p | _await_all || _code=$? # At the end of a pipe, bash drops no job from its list.
	shopt $_restore lastpipe
	return $_code
}

wait() {
	local - IFS=$' \n' _failure=0 _cause _is_silent=$*
	set +mx
	case $#:$* in
	0:) _wait_for_all && command wait || return ;;
	*-n* | *-fn*) _taking 1 wait "$@" || return ;;
	*:*[!0-9\ ]* | *:) _taking $# wait "$@" || return ;;
	*) _await "" "$@" || return ;;
	esac
	((_failure == 0)) || [[ $_is_silent ]] || echo "$0: line ${BASH_LINENO[0]}: $_cause" >&2
	return $_failure
}

disown() {
	(($# > 0)) || ! _is_listed $! || set -- $! # A short job is no longer the current one when it has been noted.
	_taking "${#_shell[@]}" disown "$@"
}

# A job that the script has told to end may end with any code.
kill() {
	local _id
	[[ ${1-} == -0 ]] || for _id; do
		[[ $_id != %* ]] || _id=$(jobs -p "$_id" 2>&- || :)
		[[ ! $_id || $_id == *[!0-9]* ]] || _killed[${_first[_id]-$_id}]=1
	done
	command kill "$@"
}

# The script's own EXIT trap runs between these two functions, so it can still stop a job.
_before_exit() {
	_exit_code=$?
	# shellcheck disable=SC2317 # That trap may call it.
	exit() {
		_exit_code=${1-$_exit_code}
		_after_exit
		command exit "$_exit_code"
	}
	return "$_exit_code"
}

# The first line of its output is WRITERS_NOTICE of process/writers.h, which `clusterctl run` shows.
_after_exit() {
	local - IFS=$' \n' _id _name _running _failure=0 _cause _is_silent
	[[ $_exit_code == 0 && $BASHPID == "$$" && $- == *e* ]] || return 0
	set +mx +f
	# A job that reads from the script, such as a coprocess or tee on a named pipe, must see the end of its input.
	exec >&252 2>&252
	for _name in /dev/fd/*; do
		_id=${_name##*/}
		((_id < 3 || _id > 251)) || exec {_id}>&-
	done
	for _id in "${!_killed[@]}"; do _shell[_id]=0; done
	for _id in $(jobs -rp); do
		[[ -v _killed[_id] ]] || ! read -r _name 2>&- <"/proc/$_id/comm" || _running+="${_running+,} $_name ($_id)"
	done
	[[ ! -v _running ]] || echo "clusterd: the command has exited; waiting for its background processes:$_running" >&2
	_wait_for_all || command exit
	((_failure == 0)) || { echo "$0: $_cause" >&2 && command exit "$_failure"; }
}

_hook_exit() {
	local _words _head='_before_exit && :; ' _tail=$'\n_after_exit'
	eval "_words=($(command trap -p EXIT))"
	_words[2]=${_words[2]-} _words[2]=${_words[2]//"$_head"/}
	# shellcheck disable=SC2064 # The trap includes the script's command.
	command trap "$_head${_words[2]//"$_tail"/}$_tail" EXIT
}

# Under `set -T`, a RETURN trap would also run whenever an inner function returns.
trap() {
	if (($# > 1)) && [[ ${!#} == RETURN ]]; then
		echo "$0: line ${BASH_LINENO[0]}: a script with background jobs cannot trap RETURN; trap EXIT in a subshell instead" >&2
		exit 2
	fi
	# shellcheck disable=SC2064 # The caller has quoted the command.
	command trap "$@" || return
	((BASHPID != $$)) || _hook_exit
}

set -T
# The function above also installs the EXIT trap.
trap '{ (($! == _newest && BASHPID == _self)) || _note_job; case "$BASH_COMMAND " in "jobs -"[pr]*) ;; "jobs "*) _save_pipes ;; esac; } 2>&-' DEBUG
