# shellcheck shell=bash
# The step of story.sh for pool disks inside the unit's sandbox.

declare -A pool_device # by NAME:DIR

# pool_disk NAME DIR [TYPE [SIZE]] mounts a new disk.
pool_disk() {
	new_device "${3:-ext4}" "${4:-2G}"
	pool_device[$1:$2]=$device
	mount_pool_disk "$1" "$2"
}

mount_pool_disk() {
	local device=${pool_device[$1:$2]}
	cp -a --remove-destination "$device" "$out/run/$1/"
	on "$1" "mount --mkdir /${device##*/} '$2'"
}

disk_is() { on box1 'dfs disk ls' | grep -E " $1 +$3 .* $2\$"; }

step_pool() {
	start_pool
	lose_idle_disks
	lose_store_disk
	add_storage_node

	say "a disk is replaced, and a tree is kept in the store"
	pool_disk box2 /srv/disk2
	on box2 'mkdir /backup && dfs backup init /backup/dfs && dfs backup /backup/dfs'
	follow docs/guides/disks.md 'Replace a disk that still works'
	enter box2 'dfs pool status --lost'
	stands_for=([box1]=box2 [/srv/backup/dfs-backup]=/backup/dfs)
	follow docs/guides/recovery.md 'Restore files with lost data'
	stands_for=()
	on desk 'mkdir /mnt/dfs/vm && cp large /mnt/dfs/vm'
	follow docs/guides/disks.md 'Keep a tree in the store' box1

	say "the pool is converted to parity, and back"
	follow docs/guides/disks.md 'Change the redundancy'
	on box1 'dfs pool status | grep "2 data + 1 parity" && dfs scrub'
	on box1 'dfs pool set --copies 2 && dfs pool status --wait-idle --wait 2m'
}

start_pool() {
	say "pool disks that were mounted before and after the node's start, and one in a directory that the sandbox hides"
	local name
	for name in box1 box2 box3; do pool_disk $name /srv/disk1 xfs; done
	on box2 'systemctl restart dfs'
	follow docs/guides/disks.md 'On three boxes'
	on box1 'dfs pool set --copies 2 && dfs pool status --wait-idle --wait 2m' # step_pool converts from copies
	pool_disk box1 '/home/my disk' xfs
	on box1 'dfs disk add "/home/my disk" && dfs pool status --wait-idle --wait 2m'

	say "a refused directory keeps its owner"
	pool_disk box1 /srv/other xfs
	on box1 'touch /srv/other/mine && ! dfs disk add /srv/other && rm /srv/other/mine'
	on box1 'mkdir /srv/other/{a,b} && dfs disk add /srv/other/a && ! dfs disk add /srv/other/b'
	[ -z "$(on box1 'find /srv/other /srv/other/b -maxdepth 0 -user dfs')" ]

	say "a node starts without its pool disk, and takes the disk back"
	on box2 'systemctl stop dfs && umount /srv/disk1 && systemctl start dfs'
	eventually disk_is box2 /srv/disk1 missing
	on box2 'systemctl stop dfs && rmdir /srv/disk1 && systemctl start dfs'
	mount_pool_disk box2 /srv/disk1
	eventually disk_is box2 /srv/disk1 ok
}

lose_idle_disks() {
	say "an idle disk dies, and that causes a message"
	start_webhook
	on box1 'dfs status --wait-healthy && dfs pool status --wait-idle --wait 2m'
	on box1 'xfs_io -x -c shutdown /srv/disk1'
	eventually on desk 'grep "has failed" messages | grep /srv/disk1'
	on desk 'tail -n 1 messages'
	stop_webhook

	say "the node starts while its dead disks are still mounted"
	on box1 'xfs_io -x -c shutdown "/home/my disk" && systemctl restart dfs'
	eventually disk_is box1 /srv/other/a ok
	eventually disk_is box1 /srv/disk1 failed

	say "the disks return"
	on box1 'umount /srv/disk1 "/home/my disk"'
	mount_pool_disk box1 /srv/disk1
	eventually disk_is box1 /srv/disk1 ok
	mount_pool_disk box1 '/home/my disk'
	on box1 'systemctl restart dfs'
	eventually disk_is box1 '/home/my disk' ok

	say "so does a disk of which the pool has only a directory"
	on box1 'xfs_io -x -c shutdown /srv/other'
	eventually disk_is box1 /srv/other/a failed
	eventually on box1 'umount /srv/other'
	mount_pool_disk box1 /srv/other
	eventually disk_is box1 /srv/other/a ok
	on box1 'dfs status --wait-healthy'
}

lose_store_disk() {
	say "a box gets a new store disk, and keeps its pool disk"
	swap_disk box3
	follow docs/guides/recovery.md 'Put a new disk in the same machine'
	disk_is box3 /srv/disk1 ok
}

add_storage_node() {
	local name
	say "a storage node, with one more disk by command and one in its settings"
	install_system box4
	power_on box4
	for name in 1 2 3; do pool_disk box4 /srv/disk$name; done
	type_line docs/guides/disks.md '--role storage' box1
	type_line docs/guides/disks.md 'box4# apt install' box4
	on box4 'dfs disk add /srv/disk2 && echo "    - /srv/disk3" >>/etc/dfs/dfs.yaml && systemctl restart dfs'
	for name in 1 2 3; do eventually disk_is box4 /srv/disk$name ok; done

	say "the storage node is reinstalled"
	pull_plug box4
	install_system box4
	power_on box4
	on box4 'apt install ./dfs_*.deb'
	for name in 1 2 3; do mount_pool_disk box4 /srv/disk$name; done
	eventually disk_is box4 /srv/disk1 offline
	enter box1 'dfs token create --role storage'
	follow docs/guides/disks.md 'Remove or reinstall a box'
	for name in 1 2 3; do eventually disk_is box4 /srv/disk$name ok; done
	on box1 'dfs pool status --wait-idle --wait 2m && dfs scrub && dfs node remove box4'
	power_off box4
}
