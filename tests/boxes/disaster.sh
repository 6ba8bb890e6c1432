# shellcheck shell=bash
# The steps of story.sh that begin with the loss of every box. They leave a cluster of box1, box2 and tiny.

# replace_all_boxes leaves only the desktop and the vault as they were.
replace_all_boxes() {
	local name
	on desk 'systemctl disable --now dfs-mount@mnt-dfs && umount --all --types fuse.dfs,fuseblk.dfs && sed -i /dfs/d /etc/fstab'
	# shellcheck disable=SC2086 # a list
	pull_plug $voters
	voters="box1 box2 tiny"
	for name in $voters; do new_box "$name"; done
}

new_box() {
	install_system "$1"
	power_on "$1"
	on "$1" 'apt install ./dfs_*.deb'
}

mount_on_desk() { on desk "dfs login --force $(on box1 'dfs token create --role mount') && dfs mount /mnt/dfs"; }

hash_tree() { on desk 'cd /mnt/dfs && find . -type f -exec sha256sum {} + | sort'; }

step_disaster() {
	say "every box is lost after the nightly backup"
	local files backups name
	[ -v 'nspawn[vault]' ] || back_up_to_vault
	files=$(hash_tree)
	# An earlier step may have replaced the disk with the job's credentials.
	type_line docs/guides/backup.md 'job add nightly sftp' box1
	type_line docs/guides/backup.md 'job run nightly' box1
	replace_all_boxes
	backups=$(on vault 'ls ~me/dfs/roots ~me/dfs/packs/*')
	for name in box1 box2; do pool_disk $name /srv/disk1; done
	follow docs/guides/disks.md 'Two boxes and a witness'
	mount_on_desk

	say "the manual's job is refused before the restore"
	type_line docs/guides/backup.md ssh-keygen box1
	type_line docs/guides/backup.md ssh-copy-id box1
	if type_line docs/guides/backup.md 'job add nightly sftp' box1; then return 1; fi
	printed 'dfs restore'
	[ "$(on vault 'ls ~me/dfs/roots ~me/dfs/packs/*')" = "$backups" ]

	say "the restore into that cluster's pool"
	on desk 'cat backup.key' | on box1 'cat >backup.key'
	type_line docs/guides/recovery.md 'dfs restore --identity' box1
	eventually on desk 'test -e /mnt/dfs/large'
	[ "$(hash_tree)" = "$files" ]
	check_cluster

	say "those boxes are lost too, and the manual's lines restore onto one box"
	replace_all_boxes
	on desk 'cat backup.key' | on box1 'cat >backup.key'
	follow docs/guides/recovery.md 'Restore without setup' box1
	for name in box2 tiny; do on $name "dfs join $(on box1 'dfs token create --role node')"; done
	mount_on_desk
	[ "$(hash_tree)" = "$files" ]
}

await_standby() { eventually on box1 'dfs status | grep "^a dead SSD  *yes: standby on "'; }

# A plain disk stands in for the mirror, because a container cannot assemble one.
step_mirror() {
	replace_all_boxes
	join_plain_storage_node

	say "one box starts, and gets a standby"
	local disk
	for disk in 1 2 3; do pool_disk box1 "/srv/disk$disk"; done
	follow docs/guides/disks.md 'On one box'
	on box1 'dfs status --wait-healthy'
	await_standby

	say "its pool spreads to a second box, and returns"
	pool_disk box2 /srv/disk1
	follow docs/guides/disks.md 'Grow from one box'
	follow docs/guides/disks.md 'Shrink to one box'
	on box1 'dfs status --wait-healthy'
	await_standby
	pull_plug box2
	new_box box2

	say "one box moves to a mirror, and grows"
	pull_plug box1
	new_box box1
	pool_disk box1 /srv/mirror
	pool_disk box2 /srv/disk1
	on box1 'dfs init'
	mount_on_desk
	on desk 'cp large /mnt/dfs && sync /mnt/dfs'
	follow docs/guides/disks.md 'Move an existing node to the mirror'
	on box1 'test /srv/mirror/.dfs-store/blocks -ef /var/lib/dfs/node/blocks'
	follow docs/guides/disks.md 'Grow without a pool'
	on box1 'systemctl stop dfs'
	on tiny 'dfs read /large' | on desk 'cmp - large'
	on box1 'systemctl start dfs'
}

join_plain_storage_node() {
	say "a storage node on a plain cluster"
	local node=${address[box1]}:7470
	on box1 "systemd-run --unit plain dfs server --id a --listen $node --bootstrap a=$node --data /plain --insecure-listen"
	pool_disk tiny /srv/disk1
	start_line docs/guides/security.md 'dfs server --storage' tiny plain
	eventually on box1 "dfs disk ls $node | grep ' e  *ok '"
	on tiny 'systemctl stop plain'
	on box1 'systemctl stop plain'
}
