# shellcheck shell=bash
# The step of story.sh in which an owner follows the README from one box to three. It leaves a cluster of new boxes.

# At each later run of setup, the owner takes the proposals.
take_proposals() {
	answers=(['Which one gets the store?']='' ['Which ones join the pool?']='' ['Tie Docker to the mount?']=''
		['Tie Samba to the mount?']='' ['No backup leaves its box yet. Where else should backups go?']=''
		['Spread the data across the boxes?']='' ['Carry out this plan?']=yes)
}

step_readme() {
	local name
	power_off desk
	pull_plug "${!nspawn[@]}"
	voters="box1 box2 box3"
	install_boxes
	for name in $voters desk; do add_owner "$name"; done
	start_on_one_box
	reboot_the_box
	remove_most_files
	lose_a_pool_disk
	reinstall_home_node
	replace_the_ssd
	lose_ssd_and_system
	grow_to_three
	set_up_without_questions
	undo_routines
}

start_on_one_box() {
	say "the README's first box, with a used disk, an empty one, a blank one, and one for backups"
	disk_in_fstab box1 /srv/disk1 1G
	disk_in_fstab box1 /srv/disk2 512M
	disk_in_fstab box1 /srv/backup
	on box1 'head -c 8M /dev/urandom >/srv/disk1/film'
	on box1 'systemctl --quiet enable --now smbd' # as its package leaves it
	stands_for=()
	plug_blank_disk box1 /srv/disk3 disk3 512M
	serve_webhook
	answers=(['Which one gets the store?']='' ['Which ones join the pool?']='/srv/disk1 /srv/disk2 /srv/disk3'
		['Encrypt the disks?']='' ['Tie Docker to the mount?']='' ['Tie Samba to the mount?']=''
		['Where should backups go?']=/srv/backup ['Whom should dfs tell?']=http://desk:8080/ ['Carry out this plan?']='yes ')
	follow README.md 'Start on one box'
	stands_for=()
	take_proposals
	printed 'are NOT protected'
	grep -F 'Tie Samba to the mount? [yes]' "$out/logs/box1.screen" # it has only the stock shares
	grep -F 'Tie Docker to the mount? [no]' "$out/logs/box1.screen" # it is stopped
	printed_protection 'unnoticed faults'
	on desk 'test -s messages'
	on box1 'dfs backup verify /srv/backup/dfs-backup'
	follow README.md 'Undelete a file'
	enter '' 'box1$ grep hello /mnt/dfs/notes && cp /srv/disk1/film /mnt/dfs && sync /mnt/dfs /srv/disk1/film'
	on box1 'dfs pool status --wait-idle --wait 2m && dfs status --wait-healthy && dfs pool status | grep "2 data + 1 parity"'
}

# plug_blank_disk NAME DIR LABEL SIZE makes a new device the manual's /dev/sdX. A container has no udev, so the device's
# name also stands for its label.
plug_blank_disk() {
	new_device ext4 "$4"
	wipefs --quiet --all --force "$device"
	pool_device[$1:$2]=$device
	cp -a "$device" "$out/run/$1/"
	stands_for+=([/dev/sdX]=/${device##*/} [LABEL=$3]=/${device##*/})
}

# printed_protection [RISK…] checks the five lines in the last output.
printed_protection() {
	local risk
	for risk in 'a dead pool disk' 'a dead SSD' 'deleted files' "$@"; do printed "^$risk +yes: "; done
}

await_mount() { eventually on "$owner@$1" 'grep hello /mnt/dfs/notes'; }

await_samba() {
	eventually on box1 'systemctl is-active smbd'
	eventually on desk "smbclient //box1/files -U $owner%$password -c 'get notes -' | grep hello"
}

reboot_the_box() {
	say "a reboot, after which the mount and Samba are there"
	on box1 "printf '[files]\npath = /mnt/dfs\n' >>/etc/samba/smb.conf && smbpasswd -s -a $owner" <<<"$password"$'\n'"$password"
	shutdown=$(date +%s.%6N)
	power_off box1
	power_on box1
	await_mount box1
	await_samba
	in_order box1 -1 'Stopped smbd' 'Stopping dfs-mount@' 'Stopped dfs-mount@' 'Stopping dfs.service'
	in_order box1 0 'Started dfs-mount@' 'Starting smbd'

	say "a second setup adds nothing"
	enter '' 'box1$ sudo dfs setup'
	printed 'Tie Docker to the mount'
	printed 'nothing to add'
}

# pool_bytes FIELD prints a figure of the whole pool.
pool_bytes() { on box1 'dfs pool status --json' | sed -nE "s/^  \"$1\": ([0-9]+),?$/\1/p"; }

# A container cannot have a wall clock of its own. So this makes the schedule forget the snapshot of this hour.
repeat_hourly_snapshot() {
	on box1 'dfs snapshot ls | grep auto-hourly-' && return
	on box1 'dfs snapshot schedule --hourly 0 --daily 7 --weekly 4 && dfs snapshot ls'
	on box1 'dfs snapshot schedule --hourly 24 --daily 7 --weekly 4'
	return 1
}

check_films() { on "$owner@$1" 'cd /mnt/dfs/films && sha256sum --check --quiet' <"$out/run/films"; }

remove_most_files() {
	say "rm -rf of 70% of the pool, after a scheduled snapshot"
	local size count
	size=$(($(pool_bytes used_bytes) + $(pool_bytes available_bytes)))
	count=$((size * 7 / 10 / (16 << 20) + 1))
	echo "the pool holds $((size >> 20)) MiB, and gets $count films of 16 MiB"
	on $owner@box1 "mkdir /mnt/dfs/films && cd /mnt/dfs/films
		for i in {1..$count}; do head -c 16M /dev/urandom | tee \$i | sha256sum | sed s/-/\$i/; done" >"$out/run/films"
	on box1 'dfs snapshot ls | grep -o "auto-hourly-[^ ]*" | xargs -n 1 dfs snapshot rm'
	eventually repeat_hourly_snapshot
	enter '' 'box1$ rm -rf /mnt/dfs/films && sudo dfs status'
	stands_for=([PATH]=/films)
	enter '' "box1\$ sudo $(advice 'dfs snapshot undelete.*')"
	stands_for=()
	printed 'from the snapshot auto-hourly-'
	on box1 'systemctl restart dfs-mount@mnt-dfs' # which empties its cache
	check_films box1
	await_samba
}

lose_a_pool_disk() {
	say "a pool disk dies, and the files need no command"
	on box1 'xfs_io -x -c shutdown /srv/disk3 && systemctl restart dfs-mount@mnt-dfs'
	check_films box1
	eventually disk_is box1 /srv/disk3 failed

	say "dfs status says how to give that disk up, and setup takes a new one"
	enter '' 'box1$ sudo dfs status || true'
	enter '' "box1\$ sudo $(advice 'dfs disk forget [^ ,;]+')"
	eventually on box1 'umount /srv/disk3'
	on box1 'sed -i "\| /srv/disk3 |d" /etc/fstab'
	disk_in_fstab box1 /srv/disk3 512M
	enter '' 'box1$ sudo dfs setup'
	on box1 'dfs pool status --wait-idle --wait 4m && dfs status --wait-healthy'
}

# reinstall_box1 USER… keeps only the lines of fstab. Those users come first, so that the user dfs gets another uid.
reinstall_box1() {
	local dir
	tar -C "$out/run/box1" -cf "$out/run/mounts.tar" etc/fstab etc/systemd/system/data-disk.service
	install_system box1
	tar -C "$out/run/box1" -xf "$out/run/mounts.tar"
	plug_disk box1
	for dir in /srv/disk{1,2,3} /srv/backup; do cp -a "${pool_device[box1:$dir]}" "$out/run/box1/"; done
	power_on box1
	add_owner box1
	on box1 "for name in $*; do useradd --system \$name; done && systemctl start /srv/dfs /srv/disk{1,2,3} /srv/backup"
}

# set_up_again checks that setup brings back what a recovery does not.
set_up_again() {
	enter '' 'box1$ sudo dfs setup'
	await_mount box1
	on box1 'systemctl is-enabled dfs-mount@mnt-dfs && dfs backup job run nightly && dfs status --wait-healthy'
	await_current_standby box1
}

reinstall_home_node() {
	say "that box loses its system disk, and takes its store and its disks back"
	pull_plug box1
	reinstall_box1 early
	follow docs/guides/recovery.md 'Reinstall a lone box'
	on box1 'dfs status --wait-healthy && dfs read /film | cmp - /srv/disk1/film && test -O /srv/disk1/film'
	set_up_again
}

replace_the_ssd() {
	say "that box loses the SSD with its store, and takes the store from the standby"
	on box1 'echo kept | dfs write /diary'
	await_current_standby box1
	pull_plug box1
	new_disk box1
	power_on box1
	on box1 'systemctl start /srv/dfs /srv/disk{1,2,3} && systemctl stop dfs'
	stands_for=([/srv/disk1]=/srv/disk1/.dfs-pool)
	type_line docs/guides/recovery.md 'dfs node adopt --data /srv/dfs --disk /srv/disk1 --disk' box1
	stands_for=()
	printed 'has passed the check'
	on box1 'dfs read /film | cmp - /srv/disk1/film && dfs read /diary | grep kept'
	set_up_again
}

# await_current_standby returns when the standby has all earlier changes. Status shows its lag only in whole seconds, so
# this also looks for one more write in the standby's log.
await_current_standby() {
	local marker=marker-$SRANDOM
	eventually on "$1" 'dfs status | grep "^a dead SSD  *yes: standby on .*up to date"'
	on "$1" "echo $marker | dfs write /marker && dfs rm /marker"
	eventually on "$1" "find /srv/disk[123] -path '*/standby-*/raft/log/*' -type f -exec cat {} + | grep -c $marker"
}

lose_ssd_and_system() {
	say "that box loses an SSD with both, and setup names the one command"
	pull_plug box1
	new_disk box1
	reinstall_box1 early second
	if enter '' 'box1$ sudo apt install ./dfs_*.deb && sudo dfs setup'; then return 1; fi
	enter '' "box1\$ sudo $(advice 'dfs node adopt .*')"
	printed 'has passed the check'
	on box1 'dfs read /film | cmp - /srv/disk1/film && dfs read /diary | grep kept'
	set_up_again
	check_films box1
}

grow_to_three() {
	say "the rest of the README's lines"
	local name size
	for name in box2 box3; do disk_in_fstab $name /srv/disk1; done
	follow README.md 'Grow to three'
	grep 'has two boxes, and both must run' "$out/logs/box2.screen"
	follow README.md 'Mount it elsewhere'
	for name in box2 box3 desk; do await_mount $name; done
	on desk 'head -c 16M /dev/urandom >large && cp large /mnt/dfs && sync /mnt/dfs'
	on box1 'dfs pool status --wait-idle --wait 4m && dfs pool status | grep "2 data + 1 parity"'
	# With parity 1, each of the three boxes holds half of the films.
	size=$(($(wc -l <"$out/run/films") * 16))
	for name in box2 box3; do [ "$(on $name 'du -sm /srv/disk1 | cut -f 1')" -ge $((size / 2)) ]; done

	say "the desktop reads all films without the first box"
	power_off box1
	check_films desk
	power_on box1
	await_mount box1
}

set_up_without_questions() {
	say "setup --yes on another box"
	local number start
	install_system box4
	add_disk box4
	power_on box4
	add_owner box4
	on box4 'systemctl start /srv/dfs && apt install ./dfs_*.deb'
	for number in 1 2 3; do disk_in_fstab box4 /srv/disk$number; done
	answers=()
	start=$(now_millis)
	enter '' 'box4$ sudo dfs setup --yes --data /srv/dfs --disk /srv/disk1 --disk /srv/disk2 --disk /srv/disk3'
	figure 'dfs setup --yes, ms' $(($(now_millis) - start)) 30000
	printed_protection
	on $owner@box4 'echo hello >/mnt/dfs/notes'
	power_off box4
}

# undo_routines leaves the later steps the cluster that they expect: only the desktop mounts, and by hand.
undo_routines() {
	local name
	on desk 'rm -r /mnt/dfs/films && chown root: /mnt/dfs'
	on box1 'dfs backup job rm nightly && dfs snapshot schedule --hourly 0 --daily 0 --weekly 0'
	on box1 'dfs snapshot ls --json | perl -ne "print qq(\$1\n) if /\"name\": *\"(.*?)\"/" | xargs -n 1 dfs snapshot rm'
	stop_webhook
	for name in $voters desk; do
		remove_mount unit "$name" /mnt/dfs
		on "$name" 'rm -rf /etc/systemd/system/dfs-mount@mnt-dfs.service.d && systemctl daemon-reload'
	done
	add_mount hand desk /mnt/dfs
}
