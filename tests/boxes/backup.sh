# shellcheck shell=bash
# The step of story.sh for backup jobs inside the unit's sandbox.

plug_in() { on box2 "mount --mkdir --bind /run/turn$1 /media/turns"; }

step_backup() {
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
