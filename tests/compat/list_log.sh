#!/bin/bash
# Prints what a server can read in the log, without using the versions that log.proto declares: the numbers of the fields of
# each message, and the ends of the enumerations that its decoder checks.
#   list_log.sh SOURCE
set -euo pipefail
cd "$1"

ends_in_c() { # Releases up to 0.10 have their enumerations only in C.
	program=$(mktemp)
	trap 'rm -f "$program"' EXIT
	{
		printf '#include <%s>\n' stdio.h coordinator/command.h
		for header in base/part.h records/part.h coordinator/verdict.h; do [ ! -f src/$header ] || echo "#include <$header>"; done
		echo 'int main(void) {'
		grep -rohE --include='command*.c' '\b([A-Z_]+_END|END_CAUSES)\b' src/wire | sed 's/.*/printf("& %d\\n", &);/'
		[ ! -f src/coordinator/verdict.h ] || printf '%s\n' 'printf("BECAUSE_END %d\n", BECAUSE_END);' # The state machine checks this one.
		echo '}'
	} | cc -D_GNU_SOURCE -Isrc -x c - -o "$program"
	"$program"
}
ends_in_proto() {
	perl -0777 -ne 'while (/^enum \w+ \{ +\/\/ ends with (\w+)(.*?)^\}/msg) {
		my ($end, $body) = ($1, $2);
		print "$end ", scalar(() = $body =~ /^ +\w+ = \d+;/mg), "\n" }' proto/log.proto
}
{
	if [ -f proto/log_macros.cmake ]; then ends_in_proto; else ends_in_c; fi
	perl -0777 -ne 's|//.*||g; while (/^message (\w+) \{(\}|.*?^\})/msg) {
		my ($name, $body) = ($1, $2);
		my @numbers = sort { $a <=> $b } $body =~ /= (\d+)/g;
		print "$name @numbers\n" if @numbers }' proto/log.proto
} | LC_ALL=C sort -u
