# Each machine has two disks, for its data directory and its volumes. They are ext4 file systems on loop devices, whose
# images lie in memory, so they can be filled and copied, and can lose the writes that were not synced.
# A SET is the name of a pair of images. A machine uses the set of its own name.
# shellcheck shell=bash disable=SC2034,SC2154 # variables that are shared with the other files
disk_size=4g

create_disks() { # SET
	local image
	for image in "$work/disks/$1"{,-volumes}; do
		rm -f "$image" && truncate -s $disk_size "$image"
		mkfs.ext4 -q -m 0 "$image" || fail "cannot format $image"
	done
}
mount_disks() { # NAME
	local disk
	for disk in "$1"{,-volumes}; do
		mount --mkdir -o loop,discard,noinit_itable "$work/disks/$disk" "$work/$disk" || fail "cannot mount the disk $disk"
		rm -df "$work/$disk/lost+found"
	done
}
provide_disks() { # before the machines boot
	local name
	mount --mkdir -t tmpfs disks "$work/disks" || fail "cannot mount $work/disks"
	for name in "${machines[@]}"; do create_disks "$name" && mount_disks "$name"; done
}
release_disks() { foreign_disks none | xargs umount -l "$work/disks"; }
is_detached() {
	! mountpoint -q "$work/$1" || umount "$work/$1" 2>/dev/null
	[ -z "$(losetup --associated "$work/disks/$1")" ]
}
unmount_disks() { # NAME
	local disk
	for disk in "$1"{,-volumes}; do until_true "the disk $disk is released" is_detached "$disk" >/dev/null; done
}
# A freeze or shutdown acts on the whole file system of a path, so it must never reach that of the host.
need_own_disk() {
	local device
	device=$(findmnt -no SOURCE --mountpoint "$work/$1")
	[[ $device == /dev/loop* && $(losetup -nO NAME --associated "$work/disks/$1") == "$device" ]] ||
		fail "$work/$1 is not a disk of this test"
}
copy_disks() { # NAME SET: a snapshot of both at one moment
	local suffix code=0
	for suffix in '' -volumes; do need_own_disk "$1$suffix"; done
	for suffix in '' -volumes; do fsfreeze --freeze "$work/$1$suffix" || code=1; done
	for suffix in '' -volumes; do cp "$work/disks/$1$suffix" "$work/disks/$2$suffix" || code=1; done
	for suffix in '' -volumes; do fsfreeze --unfreeze "$work/$1$suffix"; done
	[ $code = 0 ] || fail "cannot copy the disks of $1"
}
insert_disks() { # NAME SET: the machine, which is off, gets these in place of its own
	local suffix
	unmount_disks "$1"
	for suffix in '' -volumes; do mv "$work/disks/$2$suffix" "$work/disks/$1$suffix" || fail "there is no set $2"; done
	mount_disks "$1"
}

# These replace the functions of machines_lib.sh.
lose_disk() { create_disks empty && insert_disks "$1" empty; }
foreign_disks() { findmnt -lno TARGET -t ext4 | grep -F "$work/" | grep -vxF -e "$work/$1" -e "$work/$1-volumes"; }
cut_disks() {
	local disk
	for disk in "$1"{,-volumes}; do
		need_own_disk "$disk"
		python3 -S -c 'import contextlib, fcntl, os, struct, sys
EXT4_IOC_SHUTDOWN, NO_LOG_FLUSH = 0x8004587D, 2
with contextlib.suppress(OSError), open(sys.argv[1] + "/unsynced", "w") as file:  # The disk may be full.
    file.write("x")
fcntl.ioctl(os.open(sys.argv[1], os.O_RDONLY), EXT4_IOC_SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))' "$work/$disk" ||
			fail "cannot shut down the disk $disk"
	done
}
# The kernel may happen to write one of the two files back in time.
replay_disks() {
	unmount_disks "$1"
	mount_disks "$1"
	[ ! -s "$work/$1/unsynced" ] || [ ! -s "$work/$1-volumes/unsynced" ] || fail "a power cut of $1 has kept writes that were not synced"
	rm -f "$work/$1"{,-volumes}/unsynced
}
