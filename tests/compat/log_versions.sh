#!/bin/bash
# The versions that log.proto declares are those of the releases. The build fails if it or wire.proto lacks one.
#   log_versions.sh CMAKE CC
cmake=$1 cc=$2 root=$(realpath "$(dirname "$0")/../..")
. "$(dirname "$0")/../cluster/lib/node.sh"
cd "$work" || exit 1

build() { # SED_SCRIPT: builds with a changed log.proto
	sed "$1" "$root/proto/log.proto" >log.proto
	"$cmake" -DINPUT=log.proto -DOUTPUT=proto -P "$root/proto/log_macros.cmake" && protoc-c --c_out=proto log.proto &&
		"$cc" -fsyntax-only -D_GNU_SOURCE -I. -I"$root/src" "$root/src/wire/commands/validation.c"
}
refused() { # WHAT SED_SCRIPT MESSAGE
	build "$2" >build.log 2>&1 && fail "the build accepts $1"
	has "the build refuses $1" "$(cat build.log)" "$3"
}
refused "a field without a version" '/^message Start /a\  bool extra = 999;' 'since N'
refused "a command without a version" '/oneof command/a\    Noop extra = 999;  // new' 'since N'
refused "a field on the line of its message" 's/^message Noop {/& bool extra = 1; /' 'since N'
refused "an enum value without a version" 's/\(DRAIN_DONE = 2;\).*/\1/' 'since N'
refused "a value that only the C code has" '/PART_OTHERWISE/d' 'add the new value to PartTime'
refused "a value with another number" 's/DRAIN_DONE = 2/DRAIN_DONE = 3/' 'DRAIN_DONE has another number'
refused "an unknown enum" 's/, enum DrainState/&s/' 'DrainStates,'
refused "a remark in the place of a rule" '/ stamp = /s/since 1;/since 1,/' 'is not'
refused "a future version" '/ stamp = /s/since 1/since 999/' 'Entry.stamp in log.proto is newer'
build '' || fail "the build refuses log.proto"

wire_needs() { # SED_SCRIPT: prints what the build makes of a changed wire.proto
	sed "$1" "$root/proto/wire.proto" >wire.proto
	"$cmake" -DINPUT=wire.proto -DOUTPUT=wire_versions.h -P "$root/proto/wire_versions.cmake" 2>&1 && cat wire_versions.h
}
has "the build refuses a request without a version" "$(wire_needs '0,/oneof body {/s//&\n    Leave extra = 999;/')" 'since N'
has "or a field inside one" "$(wire_needs '/^message Attachment /a\  bool extra = 999;  // new')" 'since N'
has "or an action" "$(wire_needs '/^enum ScheduleAction /a\  SCHEDULE_EXTRA = 999;')" 'since N'
has "a newer field is gated by default" "$(wire_needs '/^message Cancel /a\  bool extra = 999;  // since 9')" 'X("Cancel.extra", 9,'

declared_for() { # VERSION: in the format of list_log.sh
	VERSION=$1 perl -ne '
		push @{$fields{$1}}, $2 if /^\tX\((\w+), \w+, (\d+), (\d+), \w+\)/ && $3 <= $ENV{VERSION};
		$values{$1}++ if /^\tX\((\w+), \w+, \d+, (\d+)\)/ && $2 <= $ENV{VERSION};
		print "$2 $values{$1}\n" if /^\tX\((\w+), (\w+), \d+\)/ && $values{$1};
		END { print join(" ", $_, sort { $a <=> $b } @{$fields{$_}}), "\n" for keys %fields }
	' proto/log_macros.h | LC_ALL=C sort
}
# Release 0.N has version N + 1 of the state machine.
for directory in "$root"/tests/compat/released/0.*; do
	same "release ${directory##*/} reads exactly what is declared for it" \
		"$(declared_for $((${directory##*.} + 1)) | diff - "$directory/log.txt" 2>&1)" ""
done
same "the next release would record what is declared" "$(declared_for 999 | diff - <(bash "$root/tests/compat/list_log.sh" "$root"))" ""
finish
