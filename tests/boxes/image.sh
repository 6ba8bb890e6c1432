#!/usr/bin/env bash
# Builds OUT/base, the Debian system that all machines start from, unless it is current: tests/boxes/image.sh OUT
set -euo pipefail
out=$1
base=$out/base
# The machines reach no mirror, so the image has every program that the manual names. Their services are disabled.
packages=(systemd-sysv dbus fuse3 iproute2 sudo xfsprogs openssh-server openssl restic sshfs apache2-utils curl nginx-light
	samba samba-vfs-modules smbclient nfs-ganesha nfs-ganesha-vfs libnfs-utils libpam-systemd dbus-user-session polkitd
	docker.io docker-compose postgresql-15 nftables rsync)
services=(ssh nginx smbd nmbd samba-ad-dc nfs-ganesha nfs-client.target rpcbind rpcbind.socket
	docker docker.socket containerd postgresql nftables)
recipe="bookworm ${packages[*]}"
if [ -d "$base" ] && grep -qsxF -- "$recipe" "$out/built-by"; then exit 0; fi

echo "building the base image, once; see $out/base.log"
rm -rf --one-file-system "$base" "$out/built-by"
# shellcheck disable=SC2016 # the fields are apt's
mirror=${MIRROR:-$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)}
exec 3>&2 >"$out/base.log" 2>&1
trap 'tail "$out/base.log" >&3' ERR
include=$(IFS=, && echo "${packages[*]}")
unshare --mount --pid --fork --mount-proc \
	debootstrap --variant=minbase --include="$include" bookworm "$base" ${mirror:+"$mirror"}
systemctl --root "$base" disable "${services[@]}"
rm -f "$base"/var/cache/apt/archives/*.deb "$base"/var/lib/apt/lists/*_*
echo "$recipe" >"$out/built-by"
