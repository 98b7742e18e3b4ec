# shellcheck shell=bash
# A script that uses `wait` evaluates this file first, so that `wait` fails if any of its jobs has failed.
#
# Bash keeps a finished job in its list if it reads the script from a file, unless a signal has killed the job. It then
# remembers only the code of the job's last process. So a DEBUG trap notes each value of $!, which is that process. If a job
# has left the list by itself and that code is 0, a signal has killed an earlier program of its pipe.

# Under `set -u`, bash 4.4 cannot read $! before the first job.
: &
# shellcheck disable=SC2218 # This is the builtin.
command wait $!
CHILD_MAX=32768 _last=$! _jobs=() _listed=() _dropped=()

# The option -h only spares the job a SIGHUP, which a script never sends. The quotes hide the word from the DEBUG trap.
_is_listed() { command "disown" -h "$1" 2>/dev/null; }

# Within $(...), bash drops every finished job, so the list of a subshell proves nothing.
_note_job() {
	_last=$! _jobs[$!]=1
	((BASHPID != $$)) || ! _is_listed $! || _listed[$!]=1
}

_note_dropped() { # ID...
	local _id
	for _id; do
		((BASHPID != $$)) || [[ ! -v _listed[_id] ]] || _is_listed "$_id" || _dropped[_id]=1
	done
}

# Call this before a command that may remove any job from the list, such as jobs or disown.
_stop_watching() {
	_note_dropped "${!_listed[@]}"
	_listed=()
}

# The jobs that it has reported leave the list too.
_wait_with_options() {
	local _id _code=0
	_note_dropped "${!_listed[@]}"
	command wait "$@" || _code=$?
	for _id in "${!_listed[@]}"; do
		kill -0 "$_id" 2>/dev/null || unset '_listed[_id]'
	done
	return $_code
}

# Waits for each id, and leaves the last failure in _failure. It fails only if a signal has interrupted it.
_await() { # IGNORED_CODES ID...
	local _id _code
	for _id in "${@:2}"; do
		[[ -v _listed[_id] ]] || _stop_watching # It may be the first process of a pipe.
		_note_dropped "$_id"
		command wait "$_id" && _code=0 || _code=$?
		if ((_code > 128)) && kill -0 "$_id" 2>/dev/null; then return $_code; fi
		[[ " 0 $1 " == *" $_code "* ]] || _failure=$_code _cause="a background command has failed with the exit code $_code"
		((_code != 0)) || [[ ! -v _dropped[_id] ]] || _failure=1 _cause="a signal has killed a program of a background pipe"
		unset '_jobs[_id]' '_listed[_id]' '_dropped[_id]'
	done
}

# SIGTERM means that a job was no longer wanted. An id of another shell gives 127.
_await_all() {
	local _id _ended=() _code=0 _restore=-u
	_stop_watching
	! shopt -q lastpipe || _restore=-s
	shopt -s lastpipe
	# shellcheck disable=SC2046 # Each id is a word.
	: | _await 143 $(jobs -p) || _code=$? # At the end of a pipe, bash drops no job from its list.
	shopt $_restore lastpipe
	((_code == 0)) || return $_code
	for _id in "${!_jobs[@]}"; do # What is still alive is no job, but for example a process substitution.
		kill -0 "$_id" 2>/dev/null || _ended+=("$_id")
	done
	_await "127 141 143" "${_ended[@]}" 2>/dev/null
	command wait
}

wait() {
	local - IFS=$' \n' _failure=0 _cause
	set +mx
	case $#:$* in
	0:) _await_all || return ;;
	*:*[!0-9\ ]* | *:) _wait_with_options "$@" || return ;;
	*) _await "" "$@" || return ;;
	esac
	(($# > 0 || _failure == 0)) || echo "$0: line ${BASH_LINENO[0]}: $_cause" >&2
	return $_failure
}

# Under `set -T`, a RETURN trap would also run whenever an inner function returns.
trap() {
	if (($# > 1)) && [[ ${!#} == RETURN ]]; then
		echo "$0: line ${BASH_LINENO[0]}: a script that uses wait cannot trap RETURN; trap EXIT in a subshell instead" >&2
		exit 2
	fi
	# shellcheck disable=SC2064 # The caller has quoted the command.
	command trap "$@"
}

set -T
trap '{ (($! == _last)) || _note_job; case " $BASH_COMMAND " in *" jobs "* | *" disown "*) _stop_watching ;; esac; } 2>&-' DEBUG
