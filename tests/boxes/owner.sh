# shellcheck shell=bash
# The step of story.sh in which the owner of one box follows the guides, from dfs setup to leaving dfs. box4 plays the
# guides' box1, so the cluster of the other steps stays as it is. The step takes a new vault.

guides=docs/guides

step_owner() {
	[ ! -v 'nspawn[vault]' ] || pull_plug vault
	new_vault
	stands_for=([box1]=box4)
	start_and_test_restore
	get_files_back
	add_person
	send_link
	recover_from_dead_ssd
	change_disks
	leave_films_out
	back_up_elsewhere
	restore_after_fire
	leave_dfs
	stands_for=()
	power_off box4 vault
}

# new_owner_box DIR… starts box4 with a new system, and with a new disk at each directory.
new_owner_box() {
	local dir
	install_system box4
	power_on box4
	add_owner box4
	for dir; do disk_in_fstab box4 "$dir"; done
}

# at_root_terminal PAGE TEXT types a line of root that asks questions.
at_root_terminal() {
	local line
	line=$(find_line "$1" "$2")
	owner=root enter '' "box4\$ ${line#*[#$] }"
}

# check_photos DIR compares a copy of the photos with the originals.
check_photos() { on box4 "cd $1 && sha256sum --check --quiet" <"$out/run/photos"; }

# check_box restarts the mount, so that the photos do not come from its cache.
check_box() {
	on box4 'dfs status --wait-healthy >/dev/null && systemctl restart dfs-mount@mnt-dfs'
	check_photos /mnt/dfs/photos
}

start_and_test_restore() {
	say "start.md, from a blank disk to a tested restore"
	new_owner_box /srv/{dfs,disk1,disk2,backup}
	plug_blank_disk box4 /srv/disk3 disk3 1G
	follow $guides/start.md 'Prepare the disks'
	take_proposals
	answers+=(['Which one gets the store?']=/srv/dfs ['Which ones join the pool?']=''
		['Encrypt the disks?']='' ['Where should backups go?']='' ['Whom should dfs tell?']='')
	follow $guides/start.md 'Run setup'
	printed_protection
	on $owner@box4 'mkdir photos && cd photos && echo beach >index && for i in 1 2 3; do head -c 4M /dev/urandom >$i; done
		sha256sum *' >"$out/run/photos"
	follow $guides/start.md 'Test a restore'
	check_photos /var/tmp/restored
}

get_files_back() {
	say "an undelete and a rollback"
	on box4 'cd /mnt/dfs && mkdir papers && echo draft >papers/thesis.odt && sync . && dfs snapshot create monday'
	on box4 'cd /mnt/dfs && rm -r photos && echo spoilt >papers/thesis.odt'
	follow $guides/recovery.md 'Undelete files'
	check_photos /mnt/dfs/photos
	stands_for[$(command_lines $guides/recovery.md 'Roll back a file or a folder' | grep -o 'auto-hourly-[^ ]*')]=monday
	follow $guides/recovery.md 'Roll back a file or a folder'
	on box4 'grep -x draft /mnt/dfs/papers/thesis.odt'
}

recover_from_dead_ssd() {
	say "the SSD dies under the running node"
	await_current_standby box4
	on box4 'xfs_io -x -c shutdown /srv/dfs && systemctl stop dfs && umount /srv/dfs'
	plug_blank_disk box4 /srv/dfs newssd 2G
	on box4 "sed -i '\| /srv/dfs |c $(fill_in 'LABEL=newssd /srv/dfs ext4 nofail 0 0')' /etc/fstab"
	follow $guides/recovery.md 'Recover from a dead SSD' box4 ssh-keygen # the system has survived
	printed 'has passed the check'
	type_line $guides/recovery.md 'dfs umount --force' box4
	at_root_terminal $guides/recovery.md 'box1# dfs setup'
	check_box
	curl_as anna --upload-file large "${annas_home}after-recovery"
}

change_disks() {
	say "a disk is added, a dead one is replaced, and one that works is drained"
	plug_blank_disk box4 /srv/disk4 disk4 2G
	follow $guides/disks.md 'Add a disk'
	on box4 'dfs pool status --wait-idle --wait 2m'
	on box4 'xfs_io -x -c shutdown /srv/disk3 && systemctl restart dfs-mount@mnt-dfs'
	check_photos /mnt/dfs/photos
	eventually on box4 'dfs disk ls | grep " failed .*/srv/disk3"'
	plug_blank_disk box4 /srv/disk3 disk3 2G
	follow $guides/disks.md 'Replace a dead disk'
	[ "$(on box4 'grep -c /srv/disk3 /etc/fstab')" = 1 ]
	check_box
	disk_in_fstab box4 /srv/disk5
	stands_for=([box2]=box4 [/srv/disk2]=/srv/disk5)
	follow $guides/disks.md 'Replace a disk that still works'
	stands_for=([box1]=box4)
	eventually on box4 'umount /srv/disk1'
	check_box
}

add_person() {
	say "a person gets an account, and uploads a file"
	answers+=(['New password']=$password ['The same again']=$password)
	type_line $guides/household.md 'box1$ sudo dfs share enable' box4
	type_line $guides/household.md 'box1$ sudo dfs user add anna' box4
	annas_home=$(advice 'https://\S+/anna/')
	curl_as anna --upload-file large "$annas_home"
	on box4 'cat /mnt/dfs/home/anna/large' | on desk 'cmp - large'
}

# send_link makes the link with the requests of the file manager. tests/browser has its screens.
send_link() {
	say "a visitor downloads that file by a link"
	local share=${annas_home%/anna/} href
	log_in anna "$share/"
	href=$(curl_on_desk --cookie jar --data days=7 "'${annas_home}large?link'" | grep -o '/\.dfs/link/[^"]*')
	stands_for[ADDRESS]="--insecure --output-dir visitor --create-dirs $share$href"
	follow $guides/household.md 'Send a file by a link' desk
	unset 'stands_for[ADDRESS]'
	on desk 'cmp large visitor/large'
}

leave_films_out() {
	say "the films are left out of the backup, and taken in again"
	local extract='dfs backup job run nightly && dfs backup extract /srv/backup/dfs-backup /'
	stands_for[TARGET]='/srv/backup/dfs-backup --yes'
	on box4 'cd /mnt/dfs && mkdir films cameras && cp photos/1 films && sync .'
	type_line $guides/backup.md '--leave-out /films' box4
	on box4 "$extract without && test -d without/films && test ! -e without/films/1"
	check_photos without/photos
	type_line $guides/backup.md '--leave-nothing-out' box4
	on box4 "$extract with && cmp with/films/1 /mnt/dfs/photos/1 && rm -r with without /mnt/dfs/{films,cameras}"
	unset 'stands_for[TARGET]'
}

back_up_elsewhere() {
	say "a changed job, a disk to carry away, and a server"
	local text
	for text in 'box1# dfs backup job ls' '--at 01:30'; do type_line $guides/backup.md "$text" box4; done
	pool_disk box4 /mnt/usb
	follow $guides/backup.md 'To disks that you carry away' box4
	on box4 'dfs backup extract --identity usb.key /mnt/usb/dfs /photos from-usb'
	check_photos from-usb
	follow $guides/backup.md 'To a server' box4 'dfs setup'
	at_root_terminal $guides/backup.md 'dfs setup --backup'
	printed '^fire or theft +no: '
	on box4 'cat backup.key && rm backup.key' >"$out/run/backup.key"
	on box4 'dfs status | grep -E "^fire or theft +yes: "'
}

restore_after_fire() {
	say "the box burns, and a new one restores from the server"
	pull_plug box4
	new_owner_box /srv/disk{1,2,3}
	on box4 'cat >backup.key' <"$out/run/backup.key"
	plug_blank_disk box4 /srv/dfs ssd 2G
	follow $guides/recovery.md 'Restore after a fire' box4 'job add'
	answers['Where should backups go?']=$vault_target
	enter '' 'box1$ sudo dfs setup'
	type_line $guides/recovery.md 'box1# dfs backup job add' box4
	on box4 'dfs backup job run nightly && cat /mnt/dfs/home/anna/large >large'
	type_as_root $guides/backup.md 'desk$ dfs backup verify' box4
	on box4 'cat large' | on desk 'cmp - large'
	check_box
}

leave_dfs() {
	say "three trees are merged, the files move out, and dfs is removed"
	on box4 'cd /mnt/dfs && for i in 1 2 3; do mkdir -p disk$i/media && cp photos/{$i,index} disk$i/media; done
		rm disk[23]/media/index'
	follow $guides/moving.md 'Merge the directories'
	on box4 'cd /mnt/dfs && mkdir films && mv media films/1990'
	pool_disk box4 /srv/new
	follow $guides/moving.md 'Copy the files out'
	[ ! -s "$out/run/output" ]
	follow $guides/moving.md 'Move the files out without a spare disk'
	stands_for['apt purge']='apt purge --yes'
	on box4 'test -s /etc/systemd/system/smbd.service.d/with-dfs-mnt-dfs.conf' # setup has proposed it
	follow $guides/moving.md 'Remove the service, the mount and the package'
	on box4 'test ! -e /etc/systemd/system/smbd.service.d && systemctl start smbd'
	check_photos /srv/new/files/photos
	check_photos /srv/disk1/out/films/1990
	[ -z "$(on box4 'pgrep --exact dfs; find /srv/dfs /srv/disk[123] -user dfs ! -name lost+found')" ]
}
