# shellcheck shell=bash
# A script that uses `wait` evaluates this file first, so that `wait` fails if any of its jobs has failed.
#
# Bash keeps a finished job in its list if it reads the script from a file, unless a signal has killed the job. It then
# remembers only the code of the job's last process. So a DEBUG trap notes each value of $!, which is that process.

# Under `set -u`, bash 4.4 cannot read $! before the first job.
: &
# shellcheck disable=SC2218 # This is the builtin.
command wait $!
_last=$! _jobs=()

# Waits for each id, and leaves the last failure in _failure. It fails only if a signal has interrupted it.
_await() { # IGNORED_CODES ID...
	local _id _code
	for _id in "${@:2}"; do
		command wait "$_id" && _code=0 || _code=$?
		if ((_code > 128)) && kill -0 "$_id" 2>/dev/null; then return $_code; fi
		[[ $_id == *[!0-9]* ]] || unset '_jobs[_id]'
		[[ " 0 $1 " == *" $_code "* ]] || _failure=$_code
	done
}

# SIGPIPE and SIGTERM mean that a job was no longer wanted. An id of another shell gives 127.
_await_all() {
	local _id _ended=() _code=0 _restore=-u
	! shopt -q lastpipe || _restore=-s
	shopt -s lastpipe
	# shellcheck disable=SC2046 # Each id is a word.
	: | _await "141 143" $(jobs -p) || _code=$? # At the end of a pipe, bash drops no job from its list.
	shopt $_restore lastpipe
	((_code == 0)) || return $_code
	for _id in "${!_jobs[@]}"; do # What is still alive is no job, but for example a process substitution.
		kill -0 "$_id" 2>/dev/null || _ended+=("$_id")
	done
	_await "127 141 143" "${_ended[@]}" 2>/dev/null
	command wait
}

wait() {
	local - IFS=$' \n' _failure=0
	set +mx
	case $#:${1-} in
	0:) _await_all || return ;;
	*:-*) command wait "$@" || return ;;
	*) _await "" "$@" || return ;;
	esac
	(($# > 0 || _failure == 0)) ||
		echo "$0: line ${BASH_LINENO[0]}: a background command has failed with the exit code $_failure" >&2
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
trap '{ (($! == _last)) || _last=$! _jobs[$!]=1; } 2>&-' DEBUG
