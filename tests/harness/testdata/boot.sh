#!/bin/sh
# boot.sh NAME DIR [IMAGE] is process 1 of a machine. It runs in new mount, process and host name namespaces.
# IMAGE is a system disk for /etc and /var/lib.
set -eu
name=$1 dir=$2 image=${3:-}

# A copy of another test's mount would keep that mount alive after its unmount.
findmnt -rn -o TARGET,FSTYPE | sort -r | while read -r target type; do
	case $type:$target in fuse.*:* | fuseblk*:* | *:"${TMPDIR:-/tmp}"/*) umount -i -c -l "$target" || true ;; esac
done

hostname "$name"
mount -t tmpfs -o mode=755 run /run
mkdir -p /run/system /run/home /run/systemd/system "$dir/log"
lib=$dir/lib
if [ -n "$image" ]; then
	mount -o loop "$image" /run/system
	lib=/run/system/lib
fi
mkdir -p /run/system/upper /run/system/work "$lib"
mount -t overlay -o lowerdir=/etc,upperdir=/run/system/upper,workdir=/run/system/work etc /etc
[ -e /run/system/installed ] || rm -rf /etc/dfs /etc/resolv.conf
mount --bind "$lib" /var/lib
mount --bind "$dir/log" /var/log
mount -t tmpfs mnt /mnt
mkdir /mnt/dfs
grep -q '^dfs:' /etc/passwd || echo 'dfs:x:64123:64123::/:/bin/false' >>/etc/passwd
: >/run/system/installed
sync -f /run/system

: >"$dir/up"
while :; do # waiting also reaps orphans
	sleep 1000 &
	wait
done
