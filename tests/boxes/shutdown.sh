# shellcheck shell=bash
# The steps of story.sh for orderly shutdowns. box4 is a laptop.

new_laptop() {
	new_box box4
	on box4 "dfs login $(on box1 'dfs token create --role mount')"
}

# list_mount WAY NAME DIR makes a machine mount at its next boot, by fstab or by unit.
list_mount() {
	case $1 in
	fstab)
		find_line docs/guides/mounting.md 'none  /mnt/dfs' | sed "s|/mnt/dfs|$3|" |
			on "$2" 'cat >>/etc/fstab && systemctl daemon-reload'
		;;
	unit) on "$2" "systemctl --quiet enable $(unit_of unit "$3")" ;;
	esac
}

unit_of() {
	case $1 in
	fstab) systemd-escape --path --suffix mount "$2" ;;
	unit) systemd-escape --path --template dfs-mount@.service "$2" ;;
	esac
}

# add_mount WAY NAME DIR mounts by hand, by fstab or by unit. The login that mounts ends before the mount is used.
add_mount() {
	if [ "$1" = hand ]; then
		on "$2" "mkdir -p $3 && dfs mount $3"
	else
		list_mount "$@"
		on "$2" "systemctl start $(unit_of "$1" "$3")"
	fi
}

# regain_mount WAY NAME DIR follows a boot.
regain_mount() {
	[ "$1" != hand ] || add_mount "$@"
	eventually on "$2" "test -e $3/large"
}

remove_mount() {
	case $1 in
	hand) on "$2" "dfs umount $3" ;;
	fstab) on "$2" "systemctl stop $3 && sed -i '\\| $3 |d' /etc/fstab" ;;
	unit) on "$2" "systemctl --quiet disable --now $(unit_of unit "$3")" ;;
	esac
}

# make_photos NAME COUNT SIZE makes files in ~/photos, and their checksums in ~/sums.
make_photos() {
	on "$1" "rm -rf photos && mkdir photos && for i in {1..$2}; do head -c $3 /dev/urandom >photos/\$i; done
		sha256sum photos/* | cut -c -64 >sums"
}

# count_lost NAME FOLDER prints how many of a machine's photos are nowhere: neither still on that machine, nor in that
# folder of the cluster, nor rescued. It gives a rescue 30 s.
count_lost() {
	local lost deadline=$((SECONDS + 30)) sums='-type f -exec sha256sum {} + 2>/dev/null | cut -c -64 || true'
	on "$1" 'cat sums' >"$out/run/sums"
	while :; do
		on "$1" "find photos $sums" >"$out/run/found"
		on desk "find /mnt/dfs/$2 /mnt/dfs/dfs-rescued $sums" >>"$out/run/found"
		lost=$(grep -cvxF -f "$out/run/found" "$out/run/sums") || true
		if [ "$lost" = 0 ] || [ $SECONDS -ge $deadline ]; then break; fi
		sleep 1
	done
	echo "$lost"
}

# then_poweroff NAME SCRIPT types poweroff after a script, and leaves that time in ~/stamp. The shutdown may cut ssh off.
then_poweroff() { on "$1" "$2; date +%s%3N >stamp; poweroff" || [ $? = 255 ]; }

# await_off NAME… waits for shutdowns. A machine that is off does not even refuse connections.
await_off() {
	local name left=$# deadline=$((SECONDS + 400))
	while [ $left -gt 0 ]; do
		[ $SECONDS -lt $deadline ]
		sleep 0.1
		for name; do
			if [ ! -v "nspawn[$name]" ] || [ -e "/proc/${nspawn[$name]}" ]; then continue; fi
			ip -netns "$name" link set eth0 down
			unset "nspawn[$name]"
			left=$((left - 1))
		done
	done
}

# since_stamp NAME… prints the milliseconds since the latest ~/stamp of these machines.
since_stamp() {
	local name latest
	latest=$(for name; do cat "$out/run/$name/root/stamp"; done | sort -n | tail -n 1)
	echo $(($(date +%s%3N) - latest))
}

outlive_login() {
	say "a mount outlives its login"
	local session
	enter box4 "mkdir -p /mnt/dfs && $1 && systemd-cat setsid --fork sleep infinity && printenv XDG_SESSION_ID"
	if printed warning; then return 1; fi
	session=$(tail -n 1 "$out/run/output")
	on box4 "systemctl stop session-$session.scope"
	figure "$1, mounts lost with their login" "$(on box4 'sync /mnt/dfs/large && echo 0 || echo 1')" 0
	on box4 'umount --all --types fuse.dfs,fuseblk.dfs'
}

step_laptop() {
	local way
	new_laptop
	outlive_login 'sudo dfs mount /mnt/dfs'
	outlive_login 'sudo mount -t dfs none /mnt/dfs'
	tc -netns box4 qdisc add dev eth0 root tbf rate 100mbit burst 128k latency 20ms # so that data is still unsent
	for way in hand fstab unit; do
		add_mount $way box4 /mnt/dfs
		make_photos box4 12 4M
		shut_laptop_down $way 'with its link' 'mv photos/* /mnt/dfs/inbox'
		make_photos box4 12 4M
		on box4 "systemd-run --quiet --working-directory /mnt/dfs --property ExecStop='sleep 3' sleep infinity"
		shut_laptop_down $way 'whose mount stays in use' 'mv photos/* /mnt/dfs/inbox'
		make_photos box4 30 100K
		# A mount accepts changes for only 2 s without its link. So a slow machine may keep some of the files.
		shut_laptop_down $way 'without its link' 'ip link set eth0 down
			timeout --foreground --signal KILL 3 mv photos/* /mnt/dfs/inbox || test ! -e photos/1'
		remove_mount $way box4 /mnt/dfs
	done
	tc -netns box4 qdisc del dev eth0 root
	shut_desktops_down
	power_off box4
}

# shut_desktops_down has a user mount in a desktop's terminal. That user's manager gets 5 s to stop, as on Ubuntu.
shut_desktops_down() {
	local linger terminal link in_time=0
	on box4 "useradd --create-home --uid 1000 --shell /bin/bash ann && cp /etc/ssh/{root,ann}.keys
		mkdir /etc/systemd/system/user@.service.d
		printf '[Service]\nTimeoutStopSec=5\n' >/etc/systemd/system/user@.service.d/timeout.conf
		systemctl daemon-reload"
	on ann@box4 "mkdir dfs && dfs login $(on box1 'dfs token create --role mount')"
	# Starting the target bypasses logind, so that no notice precedes the signals.
	for linger in disable enable; do
		on box4 "loginctl $linger-linger ann"
		for terminal in 'GNOME Terminal' Konsole; do
			for link in up down; do
				shut_desktop_down "$terminal" $link "$linger-linger" 'dfs mount dfs' 'systemctl start --no-block poweroff.target'
			done
		done
	done
	for link in up down; do # such a mount stays in the terminal's scope
		shut_desktop_down 'GNOME Terminal' $link 'in the foreground' \
			'setsid --fork dfs mount --foreground dfs &>log; until mountpoint -q dfs; do sleep 0.1; done' 'systemctl poweroff'
	done
	figure "shutdowns of 10 that tested nothing, because all photos were sent in time" $in_time 2
}

# shut_desktop_down TERMINAL LINK TEXT MOUNT POWEROFF moves photos just when the link turns so slow that it would need
# 20 s for them. A mount that had found its link slow before would hold less unsent data.
shut_desktop_down() {
	local title="a user's mount from $1, link $2, $3" what
	local -A kill_mode=(['GNOME Terminal']=process [Konsole]=control-group)
	say "$title"
	on desk 'install -d -o 1000 /mnt/dfs/inbox'
	make_photos ann@box4 12 200K
	on ann@box4 "systemd-cat setsid --fork sleep infinity # the desktop's login
		systemd-run --quiet --user --scope --unit terminal --property KillMode=${kill_mode[$1]} bash -c ${4@Q}"
	for what in sleep shutdown; do eventually on box4 "systemd-inhibit --list | grep -E ' ann .* $what '"; done
	on ann@box4 'head -c 8M /dev/urandom | split -b 100K - dfs/inbox/old; sync dfs'
	on box4 "tc qdisc add dev eth0 root tbf rate 1mbit burst 32k latency 20ms
		runuser --user ann -- mv ~ann/photos/* ~ann/dfs/inbox
		ip link set eth0 $2; date +%s%3N >stamp; $5" || [ $? = 255 ]
	await_off box4
	figure "$title, ms to shut down" "$(since_stamp box4)" 15000
	tc -netns box4 qdisc del dev eth0 root
	power_on box4
	on ann@box4 'dfs mount dfs'
	figure "$title, files lost of 12" "$(count_lost ann@box4 inbox)" 0
	on ann@box4 'dfs umount dfs'
	on desk 'test -d /mnt/dfs/dfs-rescued' || in_time=$((in_time + 1))
	figure "$title, local copies that stay" "$(on ann@box4 'find .local/state/dfs -path "*/unsent/*" | wc -l')" 0
	on desk 'rm -rf /mnt/dfs/{inbox,dfs-rescued}'
}

# shut_laptop_down WAY TEXT SCRIPT first writes other files, so that the mount has the locks and the space for more.
shut_laptop_down() {
	local title="a laptop $2, mounted by $1" moved
	say "$title"
	then_poweroff box4 "mkdir /mnt/dfs/inbox; head -c 8M /dev/urandom | split -b 100K - /mnt/dfs/inbox/old; sync /mnt/dfs; $3"
	await_off box4
	figure "$title, ms to shut down" "$(since_stamp box4)" 15000
	power_on box4
	regain_mount "$1" box4 /mnt/dfs
	moved=$(on box4 'echo $(($(wc -l <sums) - $(ls photos | wc -l)))')
	figure "$title, files lost of $moved" "$(count_lost box4 inbox)" 0
	on desk 'rm -rf /mnt/dfs/{inbox,dfs-rescued}'
}

# start_app KIND NAME SECONDS starts a program that takes so long to stop, and then saves its photos. KIND is login, or
# the way of the mount that a service is ordered after.
start_app() {
	make_photos "$2" 10 200K
	on "$2" "mkdir -p /mnt/app/saved/$2 && rm -rf stamp memory && mv photos memory && cat >app" <<-APP
		trap '' HUP
		trap 'trap "" TERM; sleep $3; cp memory/* /mnt/app/saved/$2; date +%s%3N >stamp; exit' TERM
		while :; do sleep 1 & wait; done
	APP
	if [ "$1" = login ]; then
		on "$2" 'setsid --fork bash app &>app.log'
	else
		on "$2" "systemd-run --quiet --unit app --same-dir --property After=$(unit_of "$1" /mnt/app) bash app"
	fi
}

step_shutdown() {
	local name third=${voters##* }
	local -A way=([box1]=unit [box2]=fstab [$third]=hand)
	for name in $voters; do add_mount "${way[$name]}" "$name" /mnt/app; done

	say "one box of three waits for nothing"
	start_app unit box1 0
	shut_boxes_down 'one box' 10000 box1
	on box2 'date +%s%3N >stamp && systemctl stop dfs'
	figure "one node, ms to stop" "$(since_stamp box2)" 10000
	on box2 'systemctl start dfs'
	check_cluster

	say "all boxes and the desktop shut down together"
	start_app unit box1 0
	start_app fstab box2 5
	start_app login "$third" 2
	on desk 'date +%s%3N >stamp'
	shut_boxes_down 'all machines' 30000 box1 box2 "$third" desk

	say "all boxes shut down, one app is slow, and the desktop keeps its mount"
	start_app login box1 30
	start_app login box2 2
	start_app login "$third" 0
	shut_boxes_down 'all boxes' 30000 box1 box2 "$third"
	for name in $voters; do remove_mount "${way[$name]}" "$name" /mnt/app; done
}

# shut_boxes_down TITLE LIMIT NAME… takes the ways of the mounts from step_shutdown.
shut_boxes_down() {
	local title=$1 limit=$2 name
	shift 2
	for name; do kill "${nspawn[$name]}"; done
	await_off "$@"
	figure "$title, ms to shut down after the last app" "$(since_stamp "$@")" "$limit"
	power_on "$@"
	eventually on desk 'test -e /mnt/dfs/large || dfs mount /mnt/dfs'
	for name; do
		[ "$name" != desk ] || continue
		regain_mount "${way[$name]}" "$name" /mnt/app
		figure "$title, files lost by the mount by ${way[$name]}" "$(count_lost "$name" "saved/$name")" 0
	done
	on desk 'rm -rf /mnt/dfs/{saved,dfs-rescued}'
	check_cluster
}
