#!/usr/bin/perl
# Reads the preprocessed public headers and prints a C program. That program prints declarations.inc: every function
# and callback type declared again, and static assertions on the enum values and struct layouts. generate.sh runs it.
#   list_declarations.pl HEADER... <PREPROCESSED
use strict;
use warnings;

my $header = join '', <STDIN>;
$header =~ s/\s+/ /g;
print "#include <$_>\n" for @ARGV;
print "#include <stddef.h>\n#include <stdio.h>\nint main(void) {\n";

sub pin {
	my ($macro, $expression) = @_;
	print qq{printf("$macro($expression == %lld);\\n", (long long)($expression));\n};
}

while ($header =~ /(?<=;) ([^;{}]*\bclusterd_\w+\([^;{}]*;)/g) {
	my $declaration = $1 =~ s/"/\\"/gr;
	print qq{puts("$declaration");\n};
}
while ($header =~ /enum clusterd_\w+ \{(.*?)\}/g) {
	pin('VALUE', $_) for map { /(\w+)/ } split /,/, $1;
}
while ($header =~ /(struct clusterd_\w+) \{(.*?)\}/g) {
	my ($struct, $body) = ($1, $2);
	$body =~ s/\(\*(\w+)\)\([^;]*\)/$1/g; # pointers to functions
	my @members = map { /(\w+)(?:\[.*\])? ?$/ } split /[;,]/, $body;
	# A struct that starts with its own size may grow at the end.
	pin('LAYOUT', "sizeof($struct)") unless $members[0] eq 'size';
	for my $member (@members) {
		pin('LAYOUT', "offsetof($struct, $member)");
		pin('LAYOUT', "MEMBER_SIZE($struct, $member)");
	}
}
print "}\n";
