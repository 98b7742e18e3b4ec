#!/bin/bash
# Prints what a server can read in the log, without using the versions that log.proto declares: the numbers of the fields of
# each message, and the ends of the enumerations that its decoder checks.
#   list_log.sh SOURCE
set -euo pipefail
cd "$1"

{
	perl -0777 -ne 'while (/^enum \w+ \{ +\/\/ ends with (\w+)(.*?)^\}/msg) {
		my ($end, $body) = ($1, $2);
		print "$end ", scalar(() = $body =~ /^ +\w+ = \d+;/mg), "\n" }' proto/log.proto
	perl -0777 -ne 's|//.*||g; while (/^message (\w+) \{(\}|.*?^\})/msg) {
		my ($name, $body) = ($1, $2);
		my @numbers = sort { $a <=> $b } $body =~ /= (\d+)/g;
		print "$name @numbers\n" if @numbers }' proto/log.proto
} | LC_ALL=C sort -u
