#!/bin/bash
# The test inside the guest of tests/vm/run.sh. It runs once after each boot, and ends with a reboot or a power-off.
set -Eeuo pipefail
export HOME=~root
. /payload/settings
. /payload/encryption.sh
. /payload/sleep.sh
. /payload/layouts.sh
state=/var/lib/guest-test # what the first boot leaves for the second
unit_mount=dfs-mount@mnt-unit.service

say() { echo "---- $(cut -d. -f1 /proc/uptime) s: $*"; }
property() { systemctl show --value --property "$2" "$1"; }
differs() { [ "$(property "$1" "$2")" != "$3" ]; }
install_package() { dpkg --install "/payload/dfs_0.0.$1_amd64.deb" | cat; } # no progress display in a pipe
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

# suite NAME PATTERN runs these tests of tests/NAME.
suite() {
	say "$1 tests $2 on Linux $(uname -r)"
	DFS_BINARY=/usr/bin/dfs DFS_COHERENCE_ALL=1 DFS_LOGS=/var/log/coherence \
		"/payload/$1.test" -test.short -test.v -test.run "$2" | grep --line-buffered -vE '^ *(===|--- PASS).*/.*/'
}

# The step 9p has a cluster of its own, with three nodes in transient units.
nine=/var/lib/nine
nine_dfs() { DFS_CONFIG=$nine/config1 dfs "$@"; }
nine_votes() { [ "$(nine_dfs status --json | grep -oE '"voter": *true' | wc -l)" = "$1" ]; }
nine_start() { systemd-run --quiet --collect --unit "nine$1" dfs server --config "$nine/config$1"; }
nine_gone() { [ "$(property "nine$1" LoadState)" = not-found ]; }

nine_cluster() {
	local n enrol=(init)
	for n in 1 2 3; do
		[ $n = 1 ] || enrol=(join "$(nine_dfs token create --role node)")
		dfs "${enrol[@]}" --no-start --id n$n --listen 127.0.0.1:76${n}0 --data $nine/data$n --config $nine/config$n >/dev/null
		nine_start $n
		eventually nine_votes $n
		eventually nine_dfs ls /
	done
	nine_dfs mount $nine/fuse
	install -d -o 1000 -g 1000 $nine/fuse/vm
}

nine_share() {
	dfs login "$(nine_dfs token create --role client --uid 1000 --gid 1000)" --name vm --config /var/lib/dfs-share/vm
	chown -R dfs-share: /var/lib/dfs-share
	mkdir -p /etc/dfs/shares
	echo 'ARGS=9p --listen unix:/run/dfs-share/vm/socket /vm' >/etc/dfs/shares/vm.conf
	systemctl start dfs-share@vm
	modprobe -a 9p 9pnet_fd
	mount -t 9p -o trans=unix,version=9p2000.L,msize=524288,cache=none,access=any /run/dfs-share/vm/socket $nine/9p
}

kernel_9p() {
	say "the kernel's 9P client, on a share that dfs-share@.service runs"
	local n text copy
	mkdir -p $nine/{fuse,9p,tree/sub}
	nine_cluster
	nine_share
	for text in first other 'a longer text'; do
		echo "$text" >$nine/fuse/vm/fresh
		[ "$(cat $nine/9p/fresh)" = "$text" ]
	done
	nine_dfs snapshot create before
	rm -f $nine/9p/fresh
	[ "$(cat $nine/9p/.dfs/snapshots/before/fresh)" = "$text" ]

	say "each node dies once, during an upload and under an open file"
	for n in {1..12}; do head -c $((n * n * 5000)) /dev/urandom >"$nine/tree/sub/file $n"; done
	ln -s 'sub/file 1' $nine/tree/link
	exec 4>$nine/9p/open
	for n in 1 2 3; do
		cp -r $nine/tree $nine/9p/tree$n &
		copy=$!
		while [ ! -e $nine/fuse/vm/tree$n ] && kill -0 $copy; do sleep 0.01; done
		systemctl kill --kill-who=main --signal=KILL nine$n
		echo $n >&4
		wait $copy
		diff -r --no-dereference $nine/tree $nine/fuse/vm/tree$n
		eventually nine_gone $n
		nine_start $n
		eventually nine_votes 3
	done
	exec 4>&-
	[ "$(xargs <$nine/fuse/vm/open)" = "1 2 3" ]
	mv $nine/9p/tree1 $nine/9p/moved
	diff -r --no-dereference $nine/tree $nine/9p/moved
	rm -rf $nine/9p/{moved,tree2,tree3}
	[ "$(ls $nine/fuse/vm)" = open ]

	umount $nine/9p
	systemctl stop dfs-share@vm
	dfs umount $nine/fuse
	systemctl stop nine{1,2,3}
	rm -r $nine /etc/dfs/shares /var/lib/dfs-share
	rmdir --ignore-fail-on-non-empty /etc/dfs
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
	journalctl --boot -1 --output cat _PID=1 | grep -E '^(Unmounted mnt-dfs|Stopped dfs-mount@|Stopping dfs\.service)' |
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
	systemctl stop mnt-dfs.automount mnt-dfs.mount dfs.service dfs-alarm.service
	rm -r /etc/dfs /var/lib/dfs/node
	userdel dfs
	found_cluster --data '/home/second disk/100%'
	[ -e '/home/second disk/100%/node.json' ]
}

if [ ! -e $state ]; then
	say "install"
	install_package 1
	dfs version
	if [[ $steps = *coherence* ]]; then suite coherence "$coherence"; fi
	if [[ $steps = *notify* ]]; then
		modprobe loop
		suite watch '^(TestEventsAsOnExt4|TestReplayDisturbsNobody)$'
		suite coherence '^TestNotify$'
	fi
	if [[ $steps = *9p* ]]; then kernel_9p; fi
	if [[ $steps = *encryption* ]]; then encrypted_disks; fi
	if [[ $steps = *sleep* ]]; then sleeping_mounts; fi
	if [[ $steps = *service* ]]; then
		found_cluster
		mount_both_ways
		upgrade_under_mounts
		write_and_reboot
		exit
	fi
	if [ "$steps" = layouts ]; then
		layouts_before_reboot
		exit
	fi
elif [ "$steps" = layouts ]; then
	layouts_after_reboot
else
	check_reboot
	restart_after_faults
	purge_and_reinstall
	data_elsewhere
fi
say "done"
echo "ALL STEPS PASSED"
systemctl poweroff --force
