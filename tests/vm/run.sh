#!/usr/bin/env bash
# Tests the Debian package in an emulated machine without a network: tests/vm/run.sh GO
#
#   STEPS       what runs: some of "coherence", "notify", "9p", "encryption", "sleep", "service" and "layouts" (default all)
#   COHERENCE   the -run pattern of the coherence tests (default: TestMounts and TestRaces)
#   RACE_SECONDS  the duration of each race on sizes and links
#   CORES       that many processors and the real clock, for races; this needs an idle machine
#   KERNEL      a directory with another vmlinuz, and an initrd.img that loads its modules for virtio, ext4 and FUSE
#   MINUTES     the limit for each guest (default: 35)
#   MIRROR      the Debian mirror of the base image
#   HOLD=1      after a failure the guest stays up, with a root shell at the socket out/vm/shell
#
# The steps check:
#
#   coherence   tests/coherence with -short, on the guest's kernel
#   notify      the events and the traps of tests/watch, and TestNotify with -short
#   9p          the kernel's 9P client: fresh reads, a snapshot, and uploads while each node dies
#   encryption  that a scrub finds rot below the page cache of an encrypted store and pool disk
#   sleep       that 9 of 10 suspends succeed under writers whose link has gone, on each kind of mount
#   service     dfs init, an upgrade under an open file, a reboot right after a write, the watchdog, and a purge
#   layouts     dfs setup on a box with LVM, LUKS, btrfs subvolumes, an automount, mergerfs, a tunnel and Docker
#
# The step "layouts" has a guest of its own, which runs last. The base image is kept in out/vm/base. The last guest's output
# is in out/vm/test.log, and its console in out/vm/console.log.
set -euo pipefail
cd "$(dirname "$0")/../.."
go=$1
steps=${STEPS:-coherence notify 9p encryption sleep service layouts}
for step in $steps; do
	[[ $step =~ ^(coherence|notify|9p|encryption|sleep|service|layouts)$ ]] ||
		{ echo "STEPS: unknown step $step; known are coherence, notify, 9p, encryption, sleep, service and layouts" >&2; exit 2; }
done
[ "$(uname -m)" = x86_64 ] || { echo "make test-vm needs an amd64 machine, on which debootstrap can build the guest" >&2; exit 1; }
out=out/vm base=out/vm/base payload=out/vm/payload
mkdir -p $out
exec 9>$out/lock
flock -n 9 || { echo "another make test-vm is running in this directory" >&2; exit 1; }

if ! cmp -s tests/vm/base-image.sh $base/built-by; then
	echo "building the base image, once; see $out/base.log"
	tests/vm/base-image.sh "$PWD/$base" >$out/base.log 2>&1 || { tail $out/base.log >&2; exit 1; }
	cp tests/vm/base-image.sh $base/built-by
fi

# The second package has the same files and a higher version, for the upgrade.
rm -rf $payload
for version in 1 2; do
	DEB_VERSION=0.0.$version DEB_COMPRESSION=none make --no-print-directory deb ARCHS=amd64 DIST=$payload >/dev/null
done
if [[ $steps =~ coherence|notify ]]; then
	"$go" test -c -o $payload/coherence.test ./tests/coherence
	"$go" test -c -o $payload/watch.test ./tests/watch
fi
if [[ $steps = *encryption* ]]; then
	"$go" test -c -o $payload/encryption/ ./internal/base/hostfile/directio ./blockstore/device ./wal/seglog ./pool/disk
fi
cp tests/vm/guest.sh $payload/start
cp tests/vm/{encryption,sleep,layouts}.sh $payload/

# Without the TSC, each reading of the clock is a system call and an access to an emulated device.
fast='mitigations=off tsc=reliable clocksource=tsc init_on_alloc=0'
fast+=' systemd.mask=e2scrub_reap.service systemd.mask=getty.target udev.children_max=2'
# With -icount the guest's clock advances by 4 ns for each instruction. So a busy host causes no timeout in the guest.
# With snapshot=on the guest's writes outlast its reboot, and leave the base image as it is.
processors=(-icount shift=2)
[ -z "${CORES:-}" ] || processors=(-smp "$CORES")

# run_guest STEPS [ARGUMENT…] passes the arguments to qemu.
run_guest() {
	printf 'steps=%q\ncoherence=%q\nhold=%q\n' "$1" "${COHERENCE:-^(TestMounts|TestRaces)\$}" "${HOLD:-}" >$payload/settings
	printf 'export DFS_RACE_SECONDS=%q\n' "${RACE_SECONDS:-}" >>$payload/settings
	rm -f $payload.img
	mkfs.ext4 -q -d $payload $payload.img 512M >/dev/null
	: >$out/test.log
	timeout --foreground "${MINUTES:-35}m" qemu-system-x86_64 -accel tcg -cpu Westmere "${processors[@]}" -m 2G \
		-nodefaults -display none -nic none -device virtio-rng-pci \
		-kernel "${KERNEL:-$base}/vmlinuz" -initrd "${KERNEL:-$base}/initrd.img" \
		-append "root=/dev/vda rw console=ttyS0 quiet $fast systemd.debug_shell=ttyS2" \
		-drive file=$base/root.img,format=raw,if=virtio,snapshot=on -drive file=$payload.img,format=raw,if=virtio,readonly=on \
		-serial file:$out/console.log -serial file:$out/test.log -serial unix:$out/shell,server=on,wait=off "${@:2}" </dev/null &
	guest=$!
	trap 'kill $guest 2>/dev/null || true' EXIT
	tail -n +1 -f --pid $guest $out/test.log
	wait $guest || echo "qemu ended with code $? (124: the limit of MINUTES=${MINUTES:-35})" >&2
	grep -q '^ALL STEPS PASSED' $out/test.log || { echo "test-vm: FAILED; see $out/test.log and $out/console.log" >&2; exit 1; }
}

# The network card reaches nothing. A drive with the rotation rate 1 is an SSD.
run_layouts() {
	local name rate devices=(-netdev 'user,id=card,restrict=on' -device 'virtio-net-pci,netdev=card,romfile=' -device virtio-scsi-pci)
	truncate --size 4G $out/blank.img
	for name in ssd luks btrfs auto used empty backup; do
		rate=7200
		[ $name != ssd ] || rate=1
		devices+=(-drive "file=$out/blank.img,format=raw,if=none,snapshot=on,id=$name")
		devices+=(-device "scsi-hd,drive=$name,serial=$name,rotation_rate=$rate")
	done
	run_guest layouts "${devices[@]}"
}

others=${steps//layouts/}
if [[ $others = *[a-z]* ]]; then run_guest "$others"; fi
if [[ $steps = *layouts* ]]; then run_layouts; fi
echo "test-vm: passed in $SECONDS s"
