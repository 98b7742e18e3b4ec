# shellcheck shell=bash
# A script that uses `wait` evaluates this file first, so that `wait` fails if any of its jobs has failed.
#
# Bash remembers how a job has ended, but lists only the jobs that still run. So a DEBUG trap notes each value of $!.
# In `a & (b) &`, the script runs no trap between the two jobs. The subshell then notes the id of `a` for its parent,
# in a deleted file that all subshells share.
_file=$(mktemp)
exec {_handed}<"$_file"
rm -- "$_file"
_shell=$$ _last='' _jobs=() _taken=()

_note_job() {
	if ((BASHPID == _shell)); then
		_jobs[$!]=1
		unset '_taken[$!]'
	else
		[[ ${!-} == "$_last" ]] || echo "$_shell $!" >>"/dev/fd/$_handed"
		_shell=$BASHPID _jobs=()
	fi
	_last=${!-}
}

# Bash gives the code 127 for a missing program, and also for an id that is not a job. Only the second has a message.
_is_job() {
	local _file _code=0
	_file=$(mktemp)
	builtin wait "$1" 2>"$_file" || [[ ! -s $_file ]] || _code=1
	rm -- "$_file"
	return $_code
}

# Waits for each id, and leaves the last failure in _failure. It fails only if a signal has interrupted it.
_await() {
	local _id _code
	for _id; do
		builtin wait "$_id" && _code=0 || _code=$?
		if ((_code > 128)) && kill -0 "$_id" 2>/dev/null; then return $_code; fi
		[[ $_id == *[!0-9]* ]] || _taken[_id]=1
		case $_code:$_is_bare in
		0:* | 141:1 | 143:1) ;; # SIGPIPE and SIGTERM mean that the job was no longer wanted.
		127:1) ! _is_job "$_id" || _failure=127 ;;
		*) _failure=$_code ;;
		esac
	done
}

_await_all() {
	local _id _owner _ended=()
	# shellcheck disable=SC2046 # Each id is a word.
	_await $(jobs -p) || return
	while read -r _owner _id; do
		((_owner != BASHPID)) || _jobs[_id]=1
	done <"/dev/fd/$_handed"
	for _id in "${!_jobs[@]}"; do # An id that is still alive is no job, but for example a process substitution.
		[[ -v _taken[_id] ]] || kill -0 "$_id" 2>/dev/null || _ended+=("$_id")
	done
	_jobs=()
	_await "${_ended[@]}" 2>/dev/null
	builtin wait
}

wait() {
	local - IFS=$' \n' _failure=0 _is_bare=$(($# == 0))
	set +x
	case $#:${1-} in
	0:) _await_all || return ;;
	*:-*) builtin wait "$@" || return ;;
	*) _await "$@" || return ;;
	esac
	((_is_bare == 0 || _failure == 0)) ||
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
	builtin trap "$@"
}

set -T
trap '{ [[ $BASHPID:${!-} == "$_shell:$_last" ]] || _note_job; } 2>&-' DEBUG
