# shellcheck shell=bash
# The step of story.sh for backups, and for their jobs inside the unit's sandbox.

plug_in() { on box2 "mount --mkdir --bind /run/turn$1 /media/turns"; }

step_backup() {
	use_local_repositories
	use_network_repository
	follow_backup_page
}

use_local_repositories() {
	say "a job writes to a directory of the system disk, and to one that the sandbox hides"
	local recipient dir disk add
	recipient=$(on box2 'dfs backup keygen job.key')
	for dir in /var/backups/dfs '/home/my backups'; do
		on box2 "dfs backup init -r $recipient '$dir' && dfs backup job add local '$dir' --keep 1"
		on box2 "dfs backup job run local && dfs backup verify -i job.key '$dir'"
		on box1 'dfs backup job run local && dfs status | grep "backup job local: ok" && dfs backup job rm local'
	done
	on box2 'mkdir /srv/plain && ! dfs backup job add plain /srv/plain && test -O /srv/plain'

	say "two disks take turns, and the node holds on to neither"
	add='dfs backup job add usb /media/turns/dfs --at 03:00 --keep 2'
	for disk in 1 2; do
		on box2 "mount --mkdir -t tmpfs -o size=1G turn /run/turn$disk"
		plug_in $disk
		on box2 "dfs backup init -r $recipient /media/turns/dfs && $add && systemctl restart dfs"
		eventually on box2 'dfs backup job run usb'
		on box2 'umount /media/turns && ! dfs backup job run usb && dfs status | grep "job usb has failed"'
	done
	plug_in 1
	on box2 'dfs backup job run usb && dfs backup verify /media/turns/dfs | grep "backup 2 "'
	on box2 'dfs backup job rm usb && umount /media/turns /run/turn1 /run/turn2'
}

# systemd orders any mount with _netdev as it orders NFS.
use_network_repository() {
	say "a repository on a network mount makes no ordering cycle"
	local verify='systemd-analyze verify --man=no dfs-running.target mnt-nas.mount dfs.service 2>&1'
	cat >"$out/run/box2/etc/systemd/system/mnt-nas.mount" <<-'UNIT'
		[Unit]
		Wants=dfs.service dfs-running.target
		[Mount]
		What=nas
		Where=/mnt/nas
		Type=tmpfs
		Options=_netdev
	UNIT
	on box2 'systemctl start mnt-nas.mount && dfs backup init /mnt/nas/dfs'
	on box2 'dfs backup job add nas /mnt/nas/dfs --at 03:00 && dfs backup job run nas'
	on box2 "! grep 'ordering cycle' <($verify)"

	say "a restart corrects the drop-in of release 0.3"
	on box2 "sed -i 's/^After=mnt.mount/After=mnt-nas.mount mnt.mount/' /etc/systemd/system/dfs.service.d/backup-*"
	on box2 "grep 'ordering cycle' <($verify) && systemctl restart dfs && ! grep 'ordering cycle' <($verify)"
	on box2 'dfs backup job rm nas && systemctl stop mnt-nas.mount'
}

vault_target='sftp://me@vault/~/dfs'

new_vault() {
	install_system vault
	power_on vault
	on vault "useradd --create-home me && chpasswd <<<me:$password"
}

# back_up_to_vault sets up the manual's nightly job on box1, and takes the key to the desktop.
back_up_to_vault() {
	new_vault
	on box1 'rm -rf .ssh'
	follow docs/guides/backup.md 'Set up a job by hand' box1
	on box1 'cat backup.key' | on desk 'cat >backup.key'
}

follow_backup_page() {
	say "the lines of backup.md"
	local command
	on desk 'mkdir -p /mnt/dfs/photos && cp large /mnt/dfs/photos'
	back_up_to_vault
	stands_for=([TARGET]=$vault_target [/srv/backup/dfs-backup]=$vault_target [NAME]=nightly)
	follow docs/guides/backup.md 'Back up by hand' box1
	follow docs/guides/backup.md 'List and verify' box1
	on box1 'mkdir /mnt/backups'
	start_line docs/guides/backup.md 'dfs backup mount' box1 browse
	eventually on box1 'grep hello /mnt/backups/*/notes'
	on box1 'systemctl stop browse'

	on box1 'mkdir /backup && dfs backup init /backup/dfs && for _ in 1 2 3; do dfs backup /backup/dfs; done'
	stands_for=([/srv/backup/dfs-backup]=/backup/dfs)
	follow docs/guides/recovery.md 'Get a file from a backup' box1
	on box1 'cat /tmp/photos/large' | on desk 'cmp - large'

	# The lines of jobs get all their optional flags.
	stands_for=([TARGET]=/backup/dfs [NAME]=second ['… N']='daily 3' [ID]=box1 ['[']='' [']']='')
	for command in 'add NAME' 'ls [' 'run NAME' 'rm NAME'; do type_line docs/guides/backup.md "backup job $command" box1; done
	follow docs/guides/backup.md 'Confirm the list of backups' box1
	stands_for=()
	on desk 'rm -r /mnt/dfs/photos'
}
