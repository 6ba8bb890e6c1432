#!/usr/bin/env bash
# Builds the guest of `make test-vm` from Debian 12's packages: tests/vm/base-image.sh DIR
#
# DIR gets root.img (ext4), vmlinuz and initrd.img. Nothing of dfs is in them. The packages come from $MIRROR, or else
# from the Debian mirror that this machine's apt uses, or else from debootstrap's default.
set -euo pipefail
dir=${1:?usage: tests/vm/base-image.sh DIR}

# debootstrap mounts /proc and /sys in its target. In a mount namespace of its own, no failure can leave them behind.
if [ -z "${BASE_IMAGE_UNSHARED:-}" ]; then
	BASE_IMAGE_UNSHARED=1 exec unshare --mount "$0" "$@"
fi

# shellcheck disable=SC2016 # the fields are apt's
mirror=${MIRROR:-$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)}
mkdir -p "$dir"
root=$(mktemp -d "$dir/root.XXXXXX")
trap 'rm -rf --one-file-system "$root"' EXIT
chmod 755 "$root"

# An initrd with only the root disk's drivers is quick to build, and quick to unpack under emulation.
mkdir -p "$root/etc/initramfs-tools/conf.d" "$root/usr/share/initramfs-tools/modules.d"
printf '%s\n' MODULES=list COMPRESS=gzip RESUME=none >"$root/etc/initramfs-tools/conf.d/guest"
printf '%s\n' virtio_pci virtio_blk ext4 crc32c >"$root/usr/share/initramfs-tools/modules.d/guest"

packages=systemd-sysv,udev,dbus,kmod,initramfs-tools,linux-image-amd64,fuse3,iproute2,procps,acl,attr
debootstrap --variant=minbase --include=$packages bookworm "$root" ${mirror:+"$mirror"}
cp "$root"/boot/vmlinuz-* "$dir/vmlinuz"
cp "$root"/boot/initrd.img-* "$dir/initrd.img"

# The step "layouts" needs these, but not in the initrd. It starts Docker itself, so the other steps boot without.
printf '%s\n' '#!/bin/sh' 'exit 101' | install /dev/stdin "$root/usr/sbin/policy-rc.d"
mount -t proc proc "$root/proc"
DEBIAN_FRONTEND=noninteractive chroot "$root" apt-get install -y --no-install-recommends -o Dpkg::Options::=--force-unsafe-io \
	lvm2 cryptsetup-bin btrfs-progs mergerfs docker.io apparmor busybox-static sudo expect jq
chroot "$root" systemctl disable apparmor.service docker.service docker.socket containerd.service
umount "$root/proc"
rm "$root/usr/sbin/policy-rc.d"

rm -f "$root"/var/cache/apt/archives/*.deb "$root"/var/lib/apt/lists/*_*
echo guest >"$root/etc/hostname"
printf '%s\n' '127.0.0.1 localhost' '127.0.1.1 guest' >"$root/etc/hosts"
: >"$root/etc/resolv.conf"
echo '/dev/vda / ext4 defaults 0 0' >"$root/etc/fstab"
# Each run attaches a second disk with the package, the tests and the script `start`.
cat >"$root/etc/systemd/system/guest-test.service" <<'UNIT'
[Unit]
Description=Run the script on the second disk
Requires=dev-vdb.device
After=multi-user.target dev-vdb.device

[Service]
ExecStartPre=mount --mkdir -o ro /dev/vdb /payload
ExecStart=/payload/start
StandardOutput=tty
TTYPath=/dev/ttyS1
UNIT
mkdir -p "$root/etc/systemd/system/graphical.target.wants"
ln -s ../guest-test.service "$root/etc/systemd/system/graphical.target.wants/"
# Emulation on a busy machine can take longer than the default 90 s to find a disk.
mkdir -p "$root/etc/systemd/system.conf.d"
printf '%s\n' '[Manager]' DefaultDeviceTimeoutSec=10min >"$root/etc/systemd/system.conf.d/guest.conf"

rm -f "$dir/root.img.new"
mkfs.ext4 -q -E lazy_itable_init=0 -d "$root" "$dir/root.img.new" 16G
mv "$dir/root.img.new" "$dir/root.img"
