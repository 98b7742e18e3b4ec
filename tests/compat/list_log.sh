#!/bin/bash
# Prints what a server can read in the log, without using the versions that log.proto declares: the numbers of the fields of
# each message, and the ends of the enumerations that its decoder checks.
#   list_log.sh SOURCE
set -euo pipefail
cd "$1"
program=$(mktemp)
trap 'rm -f "$program"' EXIT
{
	printf '#include <%s>\n' stdio.h coordinator/command.h
	for header in base/part.h records/part.h coordinator/verdict.h; do [ ! -f src/$header ] || echo "#include <$header>"; done
	echo 'int main(void) {'
	grep -rohE --include='command*.c' '\b[A-Z_]+_END\b' src/wire | sed 's/.*/printf("& %d\\n", &);/'
	[ ! -f src/coordinator/verdict.h ] || printf '%s\n' 'printf("BECAUSE_END %d\n", BECAUSE_END);' # The state machine checks this one.
	echo '}'
} | cc -D_GNU_SOURCE -Isrc -x c - -o "$program"
{
	"$program"
	perl -0777 -ne 's|//.*||g; while (/^message (\w+) \{(\}|.*?^\})/msg) {
		my ($name, $body) = ($1, $2);
		my @numbers = sort { $a <=> $b } $body =~ /= (\d+)/g;
		print "$name @numbers\n" if @numbers }' proto/log.proto
} | LC_ALL=C sort -u
