#!/bin/sh
# boot.sh NAME DIR is process 1 of a machine. It runs in new mount, process and host name namespaces.
set -eu
name=$1 dir=$2

# A copy of another test's mount would keep that mount alive after its unmount.
findmnt -rn -o TARGET,FSTYPE | sort -r | while read -r target type; do
	case $type:$target in fuse.*:* | fuseblk*:* | *:"${TMPDIR:-/tmp}"/*) umount -i -c -l "$target" || true ;; esac
done

hostname "$name"
mount -t tmpfs -o mode=755 run /run
mkdir -p /run/upper /run/work /run/home /run/systemd/system "$dir/lib" "$dir/log"
mount -t overlay -o lowerdir=/etc,upperdir=/run/upper,workdir=/run/work etc /etc
rm -rf /etc/dfs /etc/resolv.conf
mount --bind "$dir/lib" /var/lib
mount --bind "$dir/log" /var/log
mount -t tmpfs mnt /mnt
mkdir /mnt/dfs
grep -q '^dfs:' /etc/passwd || echo 'dfs:x:64123:64123::/:/bin/false' >>/etc/passwd

: >"$dir/up"
while :; do # waiting also reaps orphans
	sleep 1000 &
	wait
done
