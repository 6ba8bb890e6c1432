# shellcheck shell=bash
# The step of story.sh for encryption at rest. It leaves an encrypted cluster of new boxes.

encryption=docs/guides/encryption.md
passphrase="five words that nobody guesses"
declare -A store=([box1]=/srv/dfs [box2]=/var/lib/dfs/node [box3]=/srv/dfs)

step_encryption() {
	start_encrypted_boxes
	return_from_power_cut
	stay_locked_alone
	encrypt_new_disks
	change_keys
	reinstall_lone_box
	replace_encrypted_ssd
}

# is_unlocked NAME DIR looks for a name that the kernel shows only while it has the key.
is_unlocked() { on "$1" "test -e $2/encrypted/key"; }

check_unlocked() {
	local name
	check_cluster
	for name in $voters; do
		is_unlocked "$name" "${store[$name]}"
		is_unlocked "$name" /srv/disk1
		[ -z "$(on "$name" "find ${store[$name]} /srv/disk1 ! -user dfs ! -name lost+found")" ]
	done
}

read_recovery_key() { recovery_key=$(grep -oE 'AGE-SECRET-KEY-1\w+' "$out/run/output"); }

# disk_in_fstab NAME DIR [SIZE] mounts a new disk, also at each boot.
disk_in_fstab() {
	pool_disk "$1" "$2" ext4 "${3:-}"
	on "$1" "echo '/${device##*/} $2 ext4 nofail 0 0' >>/etc/fstab && systemctl daemon-reload"
}

# A container's system disk is no ext4. So box2, which has its store in the default place, gets a disk for that.
start_encrypted_boxes() {
	say "three new boxes with encrypted stores and pool disks"
	local name
	power_off desk
	pull_plug "${!nspawn[@]}"
	voters="box1 box2 box3"
	install_boxes
	disk_in_fstab box2 /var/lib/dfs
	for name in $voters; do disk_in_fstab "$name" /srv/disk1; done
	for name in $voters desk; do on "$name" 'apt install ./dfs_*.deb'; done
	stands_for=([--disk]='--data /srv/dfs --disk')
	type_line $encryption 'dfs init' box1
	read_recovery_key
	type_line $encryption 'box3# dfs join' box3
	unset 'stands_for[--disk]'
	type_line $encryption 'box2# dfs join' box2
	type_line $encryption 'box1# dfs unlock --check' box1 "$recovery_key"
	type_line $encryption 'dfs encryption status' box1
	on box1 'dfs pool enable --parity 1 && systemctl enable --now dfs-mount@mnt-dfs'
	on desk 'mkdir /mnt/dfs'
	mount_on_desk
	on desk 'head -c 16M /dev/urandom >large && cp large /mnt/dfs && sync /mnt/dfs'
	on box1 'dfs pool status --wait-idle --wait 2m'
	check_unlocked
}

return_from_power_cut() {
	say "all boxes lose power, and return with nobody at the keyboard"
	pull_plug box1 box2 box3
	power_on box1 box2 box3
	check_unlocked
	eventually on box1 'test -e /mnt/dfs/large'
	on box1 'cat /mnt/dfs/large' | on desk 'cmp - large'
}

stay_locked_alone() {
	say "one box alone stays locked, ends its boot, and outlasts its watchdog"
	local name pid
	on box1 'printf "[Service]\nWatchdogSec=4s\nTimeoutStartSec=20s\n" >/etc/systemd/system/dfs.service.d/impatient.conf'
	pull_plug box1 box2 box3
	power_on box1
	eventually on box1 'systemctl is-active multi-user.target && systemctl is-active dfs'
	pid=$(on box1 'systemctl show --value --property MainPID dfs')
	sleep 12
	[ "$(on box1 'systemctl show --value --property MainPID --property NRestarts dfs' | xargs)" = "$pid 0" ]
	if is_unlocked box1 /srv/dfs || is_unlocked box1 /srv/disk1; then return 1; fi
	on box1 'systemctl status dfs'
	refused box1 'dfs status' 'dfs unlock'
	refused box1 'dfs doctor' 'dfs unlock'

	say "root opens it with the recovery key"
	type_as_root <(chapter $encryption 'Unlock after a boot') 'dfs unlock' box1 "$recovery_key"
	eventually on box1 'journalctl --boot --unit dfs | grep "node is up"'
	[ "$(on box1 'systemctl show --value --property MainPID dfs')" = "$pid" ]
	on box1 'rm /etc/systemd/system/dfs.service.d/impatient.conf && systemctl daemon-reload && systemctl restart dfs'
	power_on box2 box3
	check_unlocked
	for name in $voters; do on "$name" journalctl | { ! grep AGE-SECRET-KEY; }; done
}

encrypt_new_disks() {
	step_disk
	disk_in_fstab box1 /srv/disk2
	on box1 'umount /srv/disk2'
	stands_for=([/dev/sdX]=/${device##*/} [/srv/disk1]=/srv/disk2)
	follow docs/guides/disks.md 'Add an encrypted disk'
	stands_for=()
	is_unlocked box1 /srv/disk2
	check_unlocked

	say "the two boxes with new disks unlock each other"
	pull_plug box1 box2 box3
	power_on box1 box3
	eventually on box1 'dfs read /large | wc -c | grep -x 16777216'
	power_on box2
}

change_keys() {
	say "new keys, and a cluster that waits for its passphrase"
	type_line $encryption --new-recovery-key box1
	read_recovery_key
	type_line $encryption '--unlock manual' box1 "an earlier passphrase"
	type_line $encryption 'set --passphrase' box1 "$passphrase"
	pull_plug box1 box2 box3
	power_on box1 box2 box3
	eventually on box2 '(dfs status || true) | grep -c ":7470  *locked" | grep -x 3'
	type_line $encryption 'box2# dfs unlock' box2 "$passphrase"
	check_unlocked
	enter box3 'dfs unlock --check /srv/disk1' "$recovery_key"
}

# A new system may give the user dfs another uid.
reinstall_lone_box() {
	say "a lone box loses its system disk, and keeps its store"
	new_box box4
	disk_in_fstab box4 /srv/dfs
	enter box4 'dfs init --encrypt --data /srv/dfs && echo kept | dfs write /notes'
	read_recovery_key
	pull_plug box4
	install_system box4
	power_on box4
	on box4 'useradd --system early && useradd --system second && apt install ./dfs_*.deb'
	mount_pool_disk box4 /srv/dfs
	type_as_root docs/guides/rare-repairs.md 'box1# dfs unlock /srv/dfs' box4 "$recovery_key"
	type_as_root docs/guides/rare-repairs.md 'box1# dfs node adopt --data /srv/dfs' box4
	enter box4 'dfs read /notes | grep kept'
	eventually enter box4 'dfs unlock --check' "$recovery_key"
}

replace_encrypted_ssd() {
	say "that box loses its system and its store, and has only its pool disks"
	local number
	for number in 1 2 3; do pool_disk box4 /srv/disk$number; done
	enter box4 'for disk in /srv/disk[123]; do dfs disk add $disk; done; dfs pool enable --copies 2 --across disks'
	on box4 'head -c 4M /dev/zero | dfs write /large && dfs pool status --wait-idle --wait 2m'
	await_current_standby box4
	pull_plug box4
	install_system box4
	power_on box4
	on box4 'apt install ./dfs_*.deb && mkdir /srv/dfs'
	for number in 1 2 3; do mount_pool_disk box4 /srv/disk$number; done
	pool_disk box4 /srv/dfs
	on box4 'umount /srv/dfs'
	stands_for=([/dev/sdX]=/${device##*/} [mkfs.ext4]='mkfs.ext4 -F')
	type_as_root docs/guides/recovery.md '-L newssd' box4
	stands_for=()
	mount_pool_disk box4 /srv/dfs
	type_as_root docs/guides/recovery.md 'dfs node adopt --data /srv/dfs --disk' box4 "$recovery_key"
	enter box4 'dfs read /notes | grep kept && dfs read /large | cmp - <(head -c 4M /dev/zero)'
	is_unlocked box4 /srv/dfs
	eventually type_as_root $encryption 'sudo dfs unlock --check' box4 "$recovery_key"
	power_off box4
}
