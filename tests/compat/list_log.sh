#!/bin/bash
# Prints what the log entries of a release may contain, for released_log.c: its state machine version, the numbers of the
# fields of each message, and the ends of the enumerations that its decoder checks.
#   list_log.sh RELEASED_SOURCE
set -euo pipefail
cd "$1"
program=$(mktemp)
trap 'rm -f "$program"' EXIT
{
	printf '#include <%s>\n' stdio.h base/part.h coordinator/command.h
	echo 'int main(void) {'
	for name in MACHINE_VERSION $(grep -ohE '\b[A-Z_]+_END\b' src/wire/commands/*.c | LC_ALL=C sort -u); do
		printf 'printf("#define RELEASED_%s %%d\\n", %s);\n' "$name" "$name"
	done
	echo '}'
} | cc -D_GNU_SOURCE -Isrc -x c - -o "$program"
"$program"
echo 'static const struct released_message released_messages[] = {'
perl -0777 -ne 's|//.*||g; while (/^message (\w+) \{(\}|.*?^\})/msg) {
	my ($name, $body) = ($1, $2);
	print "\t{\"$name\", {", join(", ", $body =~ /= (\d+)/g, 0), "}},\n" }' proto/log.proto
echo '};'
