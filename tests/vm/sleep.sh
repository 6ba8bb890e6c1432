# shellcheck shell=bash
# The step "sleep" of guest.sh. Each suspend goes through logind and the kernel's freezer, and turns back before the
# devices (pm_test). The loopback interface serves as the link.
user_mount=/home/anna/dfs

as_anna() { runuser -u anna -- "$@"; }
waits_in_fuse() { grep -qE 'fuse|request_wait|folio_wait' "/proc/$1/wchan"; }
suspend_count() { cat "/sys/power/suspend_stats/$1"; }
suspend_attempts() { echo $(($(suspend_count success) + $(suspend_count fail))); }
logind() { busctl "$1" org.freedesktop.login1 /org/freedesktop/login1 org.freedesktop.login1.Manager "${@:2}"; }
has_woken() { [ "$(suspend_attempts)" -gt "$1" ] && [ "$(logind get-property PreparingForSleep)" = 'b false' ]; }

# suspends NEEDED TRIES PID suspends the machine so many times, each time once that process waits in a mount.
suspends() {
	local n attempts before slept
	before=$(suspend_count success)
	for ((n = 1; n <= $2; n++)); do
		eventually waits_in_fuse "$3"
		attempts=$(suspend_attempts)
		logind call Suspend b false
		eventually has_woken "$attempts"
		slept=$(($(suspend_count success) - before))
		echo "$slept of $n suspends have succeeded"
		[ $((n - slept)) -le $(($2 - $1)) ]
	done
}

# start_logger USER FILE appends a line each second, whatever fails. Its output has the lines that were accepted.
start_logger() {
	# shellcheck disable=SC2016 # for the inner shell
	setpriv --reuid "$1" --regid "$1" --clear-groups bash -c \
		'exec 3>>"$0"; trap exit TERM; while sleep 1; do echo $((++n)) >&3 && echo $n; done' "$2" \
		>"/run/${2##*/}" 2>/dev/null &
	loggers+=($!)
	eventually test -s "/run/${2##*/}"
}

prepare_sleeps() {
	echo freezer >/sys/power/pm_test
	echo 0 >/sys/module/suspend/parameters/pm_test_delay
	echo 3000 >/sys/power/pm_freeze_timeout
	mkdir -p /run/systemd/{sleep.conf.d,system/dfs-mount@mnt-thin.service.d}
	printf '[Sleep]\nSuspendState=mem\n' >/run/systemd/sleep.conf.d/one-attempt.conf
	printf '[Service]\nEnvironment=OPTIONS=--via=127.0.0.1:7470\n' \
		>/run/systemd/system/dfs-mount@mnt-thin.service.d/thin.conf
	echo 'none /mnt/full dfs _netdev 0 0' >>/etc/fstab
	dfs init --listen 127.0.0.1:7470 >/dev/null
	systemctl daemon-reload
	systemctl start mnt-full.mount dfs-mount@mnt-thin
	useradd --create-home anna
	install -d -o anna /mnt/full/anna $user_mount
	as_anna dfs login "$(dfs token create --role mount)" --name anna >/dev/null
	as_anna dfs mount $user_mount
}

sleep_without_link() {
	say "suspends under loggers whose link has gone: a full mount by fstab, a thin one by unit, and a user's by hand"
	local loggers=() file
	start_logger root /mnt/full/full.log
	start_logger root /mnt/thin/thin.log
	start_logger anna $user_mount/anna/user.log
	ip link set lo down
	suspends 9 10 "${loggers[0]}"

	say "a suspend under a read"
	cat /mnt/full/thin.log >/dev/null &
	suspends 1 1 $!

	say "the link returns, and each log has the lines that were accepted"
	ip link set lo up
	kill "${loggers[@]}"
	wait "${loggers[@]}" || true
	for file in full.log thin.log anna/user.log; do
		eventually logs_agree "/run/${file##*/}" /mnt/full/$file
	done
}

# The log may have one more line, if the logger was ended between its two writes.
logs_agree() { cmp --bytes "$(wc -c <"$1")" "$1" "$2"; }

sleep_with_link() {
	local dir
	for dir in /mnt/full /mnt/thin; do
		say "a suspend under a blocked flock and a loop of fsyncs in $dir"
		exec 4>$dir/lock
		flock 4
		perl -MIO::Handle -e '1 while syswrite(STDOUT, "x") and STDOUT->sync; die "the loop ends: $!\n"' >$dir/synced &
		eventually test -s $dir/synced
		flock $dir/lock true 4>&- &
		suspends 1 1 $!
		exec 4>&-
		wait
	done
}

# The guest has no polkit, so logind does not wait for a user's mount.
sleep_without_lock() {
	say "suspends under the user's mount alone"
	local loggers=()
	systemctl stop mnt-full.mount dfs-mount@mnt-thin
	start_logger anna $user_mount/anna/alone.log
	ip link set lo down
	suspends 2 3 "${loggers[0]}"
	ip link set lo up
	kill "${loggers[@]}"
	wait
}

sleeping_mounts() {
	say "mounts for the suspends"
	prepare_sleeps
	sleep_without_link
	sleep_with_link
	sleep_without_lock

	as_anna dfs umount $user_mount
	systemctl disable --now dfs.service
	sed -i '\|/mnt/full|d' /etc/fstab
	rm -rf /etc/dfs /var/lib/dfs/node
	systemctl daemon-reload
}
