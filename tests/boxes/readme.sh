# shellcheck shell=bash
# The step of story.sh that follows the README from one box to three. It leaves a cluster of new boxes.

step_readme() {
	power_off desk
	pull_plug "${!nspawn[@]}"
	voters="box1 box2 box3"
	install_boxes
	start_on_one_box
	reinstall_home_node
	replace_the_ssd
	grow_to_three
}

start_on_one_box() {
	say "the README's first box, with a file on one of its disks"
	local number
	for number in 1 2 3; do disk_in_fstab box1 /srv/disk$number; done
	on box1 'head -c 8M /dev/urandom >/srv/disk1/film'
	follow README.md 'Start on one box'
	on box1 'cp /srv/disk1/film /mnt/dfs && sync /mnt/dfs /srv/disk1/film && dfs pool status --wait-idle --wait 2m'
	on box1 'dfs status --wait-healthy && dfs pool status | grep "2 data + 1 parity"'
}

# The new system gives the user dfs another uid.
reinstall_home_node() {
	say "that box loses its system disk, and takes its store and its disks back"
	local number
	pull_plug box1
	tar -C "$out/run/box1" -cf "$out/run/mounts.tar" etc/fstab etc/systemd/system/data-disk.service
	install_system box1
	tar -C "$out/run/box1" -xf "$out/run/mounts.tar"
	plug_disk box1
	for number in 1 2 3; do cp -a "${pool_device[box1:/srv/disk$number]}" "$out/run/box1/"; done
	power_on box1
	on box1 'useradd --system early && systemctl start /srv/dfs /srv/disk{1,2,3}'
	follow docs/guides/repair.md 'Reinstall a lone box'
	on box1 'dfs status --wait-healthy && dfs read /film | cmp - /srv/disk1/film && test -O /srv/disk1/film'
}

replace_the_ssd() {
	say "that box loses its SSD, and takes its store from the standby"
	on box1 'echo kept | dfs write /notes'
	await_current_standby box1
	pull_plug box1
	new_disk box1
	power_on box1
	on box1 'systemctl start /srv/dfs /srv/disk{1,2,3} && systemctl stop dfs'
	stands_for=([/mnt/disk1]=/srv/disk1/pool [/mnt/disk2]=/srv/disk2/pool [/mnt/disk3]=/srv/disk3/pool)
	type_line docs/guides/repair.md 'dfs node adopt --data /srv/dfs --disk /mnt/disk1 --disk' box1
	stands_for=()
	printed 'has passed the check'
	on box1 'dfs status --wait-healthy && dfs read /film | cmp - /srv/disk1/film && dfs read /notes | grep kept'
	await_current_standby box1
}

await_current_standby() { eventually on "$1" 'dfs status | grep "^a dead SSD  *yes: standby on .*up to date"'; }

grow_to_three() {
	say "the rest of the README's lines"
	local name
	for name in box2 box3; do disk_in_fstab $name /srv/disk1; done
	follow README.md 'Grow to three'
	mount_and_back_up
	on box1 'dfs pool status --wait-idle --wait 2m && dfs read /film | cmp - /srv/disk1/film'
	# With parity 1, each of the three boxes holds half of the files, which have 24 MiB.
	on box1 'dfs pool status | grep "2 data + 1 parity"'
	for name in box2 box3; do [ "$(on $name 'du -sm /srv/disk1 | cut -f 1')" -ge 12 ]; done
}
