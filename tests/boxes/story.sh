#!/usr/bin/env bash
# The test inside the namespaces of tests/boxes/run.sh: tests/boxes/story.sh OUT STEP…
set -Eeuo pipefail
[ $$ = 1 ] || { echo "run this with: make test-boxes" >&2; exit 2; }
out=$1
shift
for part in machines manual terminal notify backup shares household recipes pool disaster readme shutdown mountpoint \
	encryption docker services owner; do
	# shellcheck disable=SC1090
	. "tests/boxes/$part.sh"
done
trap '[ $BASH_SUBSHELL != 0 ] || { echo "FAILED in ${FUNCNAME[*]:-}, lines $LINENO ${BASH_LINENO[*]}"; save_journals; }' ERR
trap 'exit 1' INT TERM

say() { echo "---- $SECONDS s: $*"; }

misses=0

# figure TEXT VALUE LIMIT prints a measurement. One above its limit fails the story at its end, so that a run shows all.
figure() {
	local verdict=ok
	if ! [ "$2" -le "$3" ]; then
		verdict=MISSED
		misses=$((misses + 1))
	fi
	printf '%-6s %s: %s (limit: %s)\n' $verdict "$@" | tee -a "$out/logs/figures"
}

voters="box1 box2 box3"

check_cluster() {
	on box1 'dfs status --wait-healthy'
	[ "$(on box1 'dfs node ls' | awk '$3 == "yes" { print $1 }' | xargs)" = "$voters" ]
	on box1 'dfs compare && dfs fsck'
	on desk 'cmp large /mnt/dfs/large && date >>/mnt/dfs/log && sync /mnt/dfs'
	[[ $voters != *box3* ]] || on box3 'mountpoint /srv/dfs && test -d /srv/dfs/blocks -o -d /srv/dfs/encrypted/blocks'
}

# install_boxes starts three new boxes with their data disks, and a new desktop.
install_boxes() {
	local name
	for name in box1 box2 box3 desk; do install_system $name; done
	for name in box1 box2 box3; do add_disk $name; done
	power_on box1 box2 box3 desk
	for name in box1 box2 box3; do on $name 'systemctl start srv-dfs.mount'; done
}

join_boxes() {
	local name
	install_boxes
	enter box1 'apt install ./dfs_*.deb && dfs init --data /srv/dfs'
	for name in box2 box3; do
		enter box1 'dfs token create --role node'
		enter $name 'apt install ./dfs_*.deb && dfs join --data /srv/dfs'
	done
}

mount_and_back_up() {
	on box1 'mount --mkdir -t tmpfs usb /media/usb'
	enter box1 'dfs token create --role mount'
	enter desk 'apt install ./dfs_*.deb && dfs login && mkdir -p /mnt/dfs && dfs mount /mnt/dfs'
	enter desk 'echo hello >/mnt/dfs/notes'
	enter box1 'dfs snapshot create monday'
	enter desk 'rm /mnt/dfs/notes'
	enter box1 'dfs snapshot restore --only-missing monday /notes'
	enter box1 'dfs backup init /media/usb/dfs && dfs backup /media/usb/dfs'
	on desk 'grep hello /mnt/dfs/notes && head -c 16M /dev/urandom >large && cp large /mnt/dfs && sync /mnt/dfs'
	on box1 'dfs backup verify /media/usb/dfs && test -d /media/usb/dfs/roots'
}

# The first cluster has no pool yet, so that step_pool enables one on existing files.
first_steps() {
	say "three boxes and a desktop, by single commands"
	make_network
	make_login_key
	join_boxes
	mount_and_back_up
}

# in_order NAME BOOT TEXT… checks that the texts first appear in this order in systemd's messages of a boot.
# It ignores messages before the time $shutdown.
in_order() {
	local log text before position=0
	log=$(on "$1" "journalctl --boot $2 --since @$shutdown --output cat _PID=1")
	if grep 'ordering cycle' <<<"$log"; then return 1; fi
	for text in "${@:3}"; do
		before=${log%%"$text"*}
		[[ $before != "$log" && ${#before} -ge $position ]] || { echo "$1: \"$text\" is missing or too early"; return 1; }
		position=${#before}
	done
}

# check_own_mount NAME checks that a box's mount uses the node's local socket, and has the type that this kernel allows.
check_own_mount() {
	local type=fuse.dfs pid
	if printf '%s\n' 6.18 "$(uname -r)" | sort --version-sort --check=quiet; then type=fuseblk.dfs; fi
	on "$1" "findmnt --types $type /mnt/dfs"
	pid=$(on "$1" 'systemctl show --property MainPID --value dfs-mount@mnt-dfs')
	on "$1" 'ss --unix --no-header' | awk '$5 ~ "^@dfs/" { print "socket:[" $8 "]" }' |
		grep -Fxf - <(on "$1" "readlink /proc/$pid/fd/*")
}

step_reboot() {
	say "mounts at boot, by unit and by the manual's line for fstab"
	local name
	on desk 'dfs umount /mnt/dfs'
	for name in desk box1; do
		grep -m 1 -E '^    none +/mnt/dfs ' docs/guides/mounting.md | sed 's|/mnt/dfs|/mnt/by-fstab|' >>"$out/run/$name/etc/fstab"
		on $name 'systemctl daemon-reload && systemctl start /mnt/by-fstab && systemctl enable --now dfs-mount@mnt-dfs'
		on $name "echo $name >/mnt/dfs/$name-unit && echo $name >/mnt/by-fstab/$name-fstab"
	done
	check_own_mount box1
	shutdown=$(date +%s.%6N)
	power_off desk box1 box2 box3

	say "the desktop is up before the nodes, and box2 before its disk"
	unplug_disk box2
	power_on desk box1 box2
	eventually in_order desk 0 'Finished systemd-user-sessions' 'Failed to start dfs-mount@'
	eventually in_order desk 0 'Finished systemd-user-sessions' 'Failed to mount'
	eventually in_order box2 0 'Finished systemd-user-sessions' 'Dependency failed for dfs.service'
	eventually in_order box1 0 'Finished systemd-user-sessions' 'Started dfs.service'
	[ -z "$(on box2 'ls -A /srv/dfs')" ]

	say "the disk arrives, and everything comes up by itself"
	plug_disk box2
	for name in desk box1; do eventually on $name 'test -e /mnt/dfs/large && test -e /mnt/by-fstab/large'; done
	[ "$(on desk 'cat /mnt/dfs/{desk,box1}-{unit,fstab}' | xargs)" = "desk desk box1 box1" ]
	in_order box1 -1 'Stopped systemd-user-sessions' 'Stopping dfs-mount@' 'Stopped dfs-mount@' 'Stopping dfs.service'
	in_order box1 -1 'Unmounted mnt-by' 'Stopping dfs.service' 'Stopped dfs.service' 'Unmounting srv-dfs'
	in_order box2 -1 'Stopped target remote-fs-pre' 'Stopping dfs.service'

	say "systemctl stop ends the wait for a disk"
	unplug_disk box3
	power_on box3
	on box3 'systemctl is-active dfs-retry@dfs.service.service && systemctl stop dfs'
	eventually on box3 'systemctl show --property ActiveState dfs-retry@dfs.service.service | grep =inactive'
	plug_disk box3
	on box3 'systemctl start dfs'
}

swap_disk() {
	on "$1" 'systemctl stop dfs && umount /srv/dfs'
	new_disk "$1"
}

step_disk() {
	say "a new disk in the founder, a start as usual, and the command that dfs status prints"
	swap_disk box1
	on box1 'mount /srv/dfs && systemctl start dfs'
	on box1 "$(on box2 'dfs status || true' | grep -o 'dfs node replace.*')"
	check_cluster

	say "a new disk, by the manual"
	swap_disk box3
	follow docs/guides/recovery.md 'Put a new disk in the same machine'
}

step_reinstall() {
	say "box3 dies, and is reinstalled by the manual"
	pull_plug box3
	install_system box3
	add_disk box3
	power_on box3
	on box3 'systemctl start srv-dfs.mount'
	follow docs/guides/recovery.md 'Reinstall a machine'
}

first_steps
check_cluster
for step; do
	"step_$step"
	check_cluster
done
say "done"
[ ! -e "$out/logs/figures" ] || cat "$out/logs/figures"
[ $misses = 0 ]
power_off desk
power_off "${!nspawn[@]}"
