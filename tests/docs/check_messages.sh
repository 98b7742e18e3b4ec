#!/bin/bash
# Checks that the program can print each message that a page quotes, so that the page does not go stale when a message is
# reworded.
#   check_messages.sh PAGE SOURCE_DIRECTORY...
# A message is the code span in the first column of a table row. It must be part of one C string, or of adjacent strings.
# An ellipsis matches any text in that string.
set -euo pipefail

page=$1
shift

# Prints each string of the sources on one line, without comments and with adjacent strings joined.
source_strings() {
	# shellcheck disable=SC2016 # the variables are Perl's
	find "$@" -name '*.[ch]' -exec perl -0777 -ne '
		my $string = qr/"(?:[^"\\\n]|\\.)*"/;
		while (m{/\*.*?\*/|//[^\n]*|\x27(?:[^\x27\\]|\\.)+\x27|($string(?:(?:[\s\\]|PRI\w+)*$string)*)}gs) {
			my $run = $1 // next;
			print join("", map { substr($_, 1, -1) =~ s/\\"/"/gr } $run =~ /$string/g), "\n";
		}' {} +
}

strings=$(source_strings "$@")
messages=0
missing=0
# shellcheck disable=SC2016 # the backquotes are Markdown's
while IFS= read -r message; do
	messages=$((messages + 1))
	pattern=$(sed 's/[][\\.*^$]/\\&/g; s/…/.*/g' <<<"$message")
	if ! grep -q -e "$pattern" <<<"$strings"; then
		echo "$page quotes a message that is not in the source: $message"
		missing=$((missing + 1))
	fi
done < <(sed -n 's/^| `\([^`]*\)`.*/\1/p' "$page")

echo "$messages messages, $missing not found"
[ "$messages" -gt 0 ] && [ "$missing" -eq 0 ]
