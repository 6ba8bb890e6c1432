#!/bin/bash
# The test inside the guest of tests/vm/run.sh. It runs once after each boot, and ends with a reboot or a power-off.
set -Eeuo pipefail
export HOME=~root
. /payload/settings
state=/var/lib/guest-test # what the first boot leaves for the second
unit_mount=dfs-mount@mnt-unit.service

say() { echo "---- $(cut -d. -f1 /proc/uptime) s: $*"; }
property() { systemctl show --value --property "$2" "$1"; }
differs() { [ "$(property "$1" "$2")" != "$3" ]; }
install_package() { dpkg --install "/payload/dfs_$1_amd64.deb" | cat; } # no progress display in a pipe
mount_pids() { pgrep -f '(mount\.dfs|dfs mount) ' | sort; }

eventually() {
	local deadline=$((SECONDS + 180))
	until "$@"; do
		[ $SECONDS -lt $deadline ] || { echo "still false after 3 minutes: $*"; return 1; }
		sleep 1
	done
}

failed() {
	[ $BASH_SUBSHELL = 0 ] || return 0
	echo "FAILED at line $1: $2"
	journalctl --no-pager --lines 60 --output short-monotonic
	grep -rsv level=INFO /var/log/dfs /var/log/coherence | tail -n 60 || true
	[ -n "$hold" ] || systemctl poweroff --force
}
trap 'failed $LINENO "$BASH_COMMAND"' ERR

coherence_tests() {
	say "coherence tests on Linux $(uname -r)"
	DFS_BINARY=/usr/bin/dfs DFS_COHERENCE_ALL=1 DFS_LOGS=/var/log/coherence \
		/payload/coherence.test -test.short -test.v -test.run "$coherence" | grep --line-buffered -vE '^ *(===|--- PASS).*/.*/'
}

found_cluster() {
	say "dfs init $*"
	dfs init --listen 127.0.0.1:7470 "$@"
	systemctl is-enabled dfs.service
	[ "$(ps -o user= -p "$(property dfs.service MainPID)")" = dfs ]
	dfs status
}

mount_both_ways() {
	say "mounts by fstab and by unit"
	echo 'none /mnt/dfs dfs _netdev,x-systemd.automount 0 0' >>/etc/fstab
	systemctl daemon-reload
	systemctl start mnt-dfs.automount
	systemctl enable --now $unit_mount
	echo first >/mnt/dfs/first
	[ "$(cat /mnt/unit/first)" = first ]
}

upgrade_under_mounts() {
	say "an upgrade restarts the node and leaves the mounts"
	local mounts node
	mounts=$(mount_pids) node=$(property dfs.service MainPID)
	[ "$(wc -w <<<"$mounts")" = 2 ]
	exec 3>/mnt/dfs/open
	echo before >&3
	install_package 2
	echo after >&3
	exec 3>&-
	sync /mnt/dfs
	[ "$(xargs </mnt/unit/open)" = "before after" ]
	[ "$(mount_pids)" = "$mounts" ]
	differs dfs.service MainPID "$node"
}

write_and_reboot() {
	say "write, and reboot at once"
	mkdir $state
	head -c 8M /dev/urandom >$state/by-fstab
	head -c 1M /dev/urandom >$state/by-unit
	cp $state/by-unit /mnt/unit/
	cp $state/by-fstab /mnt/dfs/
	systemctl reboot
}

check_reboot() {
	say "the files are there, and the mounts stopped before the node"
	eventually systemctl is-active --quiet $unit_mount
	cmp $state/by-fstab /mnt/dfs/by-fstab
	cmp $state/by-unit /mnt/dfs/by-unit
	cmp $state/by-fstab /mnt/unit/by-fstab
	journalctl --boot -1 --output cat _PID=1 | grep -E '^(Unmounted mnt-dfs|Stopped dfs-mount|Stopping dfs\.service)' |
		tail -n 3 | tee $state/order
	grep -q ^Unmounted $state/order
	grep -q ^Stopped $state/order
	tail -n 1 $state/order | grep -q ^Stopping
	if journalctl --output cat _PID=1 | grep -E 'ordering cycle|(dfs|unit).*(Failed with|timed out)'; then false; fi
	property dfs.service StatusText | grep 'is the leader'
}

restart_after_faults() {
	say "systemd restarts a killed mount and a frozen node"
	systemctl kill --kill-whom main --signal KILL $unit_mount
	eventually differs $unit_mount NRestarts 0
	eventually grep -qs first /mnt/unit/first

	mkdir -p /run/systemd/system/dfs.service.d
	printf '[Service]\nWatchdogSec=15s\n' >/run/systemd/system/dfs.service.d/watchdog.conf
	systemctl daemon-reload
	systemctl restart dfs.service
	eventually differs dfs.service WatchdogTimestampMonotonic "$(property dfs.service WatchdogTimestampMonotonic)"
	systemctl kill --kill-whom main --signal STOP dfs.service
	eventually differs dfs.service NRestarts 0
	rm -r /run/systemd/system/dfs.service.d
	systemctl daemon-reload
	eventually systemctl is-active --quiet dfs.service
}

kept_files() { find /etc/dfs /var/lib/dfs/node/node.json -type f -exec md5sum {} + | sort; }

purge_and_reinstall() {
	say "a purge keeps data and keys"
	local before
	echo last >/mnt/dfs/last
	before=$(kept_files)
	dpkg --purge dfs
	[ ! -e /usr/bin/dfs ]
	if systemctl is-active --quiet dfs.service $unit_mount; then false; fi
	[ "$(kept_files)" = "$before" ]
	install_package 1
	systemctl enable --now dfs.service
	[ "$(dfs read /last)" = last ]
	cmp $state/by-fstab /mnt/dfs/by-fstab
}

# The user is missing, as it is after make install.
data_elsewhere() {
	systemctl stop mnt-dfs.automount mnt-dfs.mount dfs.service
	rm -r /etc/dfs /var/lib/dfs/node
	userdel dfs
	found_cluster --data '/home/second disk/100%'
	[ -e '/home/second disk/100%/node.json' ]
}

if [ ! -e $state ]; then
	say "install"
	install_package 1
	dfs version
	if [[ $steps = *coherence* ]]; then coherence_tests; fi
	if [[ $steps = *service* ]]; then
		found_cluster
		mount_both_ways
		upgrade_under_mounts
		write_and_reboot
		exit
	fi
else
	check_reboot
	restart_after_faults
	purge_and_reinstall
	data_elsewhere
fi
say "done"
echo "ALL STEPS PASSED"
systemctl poweroff --force
