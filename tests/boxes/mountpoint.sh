# shellcheck shell=bash
# The step of story.sh for mount points without a working mount. box4 has /mnt/unit and /mnt/fstab.

step_mountpoint() {
	local way
	new_laptop
	write_before_mounts
	for way in unit fstab; do
		kill_mount $way 'the mount' "(--foreground|none) /mnt/$way"
		kill_mount $way 'the mount and its guard' "(--foreground|none|mount-guard) /mnt/$way"
	done
	reinstall_package
	kill_mounts_without_link
	for way in unit fstab; do keep_stray_files $way; done
	power_off box4
	on desk 'rm -r /mnt/dfs/recorded'
}

# count_stray WAY looks from outside, where the machine's mounts cover nothing.
count_stray() { find "$out/run/box4/mnt/$1" -mindepth 1 | wc -l; }

# repair_mount WAY lets the story go on after a missed figure.
repair_mount() {
	if on box4 "test -e /mnt/$1/large"; then return; fi
	find "$out/run/box4/mnt/$1" -mindepth 1 -delete
	on box4 "systemctl restart $(unit_of "$1" "/mnt/$1")"
}

await_mounts() { eventually on box4 'test -e /mnt/unit/large && test -e /mnt/fstab/large'; }

write_before_mounts() {
	say "a service makes its folders before the first mount, as docker run -v does"
	local way root=$out/run/box4
	power_off box4
	find_line docs/guides/mounting.md 'none  /mnt/dfs' | sed 's|/mnt/dfs|/mnt/fstab|' >>"$root/etc/fstab"
	cat >"$root/etc/systemd/system/early.service" <<-'UNIT'
		[Unit]
		Before=dfs-mount@mnt-unit.service mnt-fstab.mount
		[Service]
		Type=oneshot
		RemainAfterExit=yes
		ExecStart=-mkdir -p /mnt/unit/photos /mnt/fstab/photos
		[Install]
		WantedBy=multi-user.target
	UNIT
	systemctl --quiet --root "$root" enable early.service dfs-mount@mnt-unit.service
	power_on box4
	eventually on box4 'systemctl is-active early'
	if grep 'ordering cycle' "$out/logs/box4.console"; then return 1; fi
	for way in unit fstab; do
		figure "a boot, files below the mount by $way" "$(count_stray $way)" 0
		find "$root/mnt/$way" -mindepth 1 -delete
	done
	await_mounts
}

# kill_on_laptop PATTERN kills the processes of box4 that have such a command line.
kill_on_laptop() {
	local pids
	pids=$(pgrep --ns "$(init_of box4)" --nslist pid --full -- "$1")
	date +%s%3N >"$out/run/box4/root/stamp"
	# shellcheck disable=SC2086 # a list
	kill -KILL $pids
}

# kill_mount WAY TEXT PATTERN
kill_mount() {
	local title="kill -9 of $2, by $1" dir=/mnt/$1/recorded
	say "$title"
	on box4 "mkdir -p $dir && rm -f $dir/clip && systemd-run --quiet --unit recorder \
		sh -c 'exec 3>$dir/open; while sleep 0.05; do mkdir -p $dir && date >>$dir/clip; done 2>/dev/null'"
	eventually on box4 "test -s $dir/clip"
	kill_on_laptop "$3"
	on box4 "until date >>$dir/clip && sync $dir/clip /mnt/$1/large || [ \$SECONDS -gt 30 ]; do sleep 0.2; done 2>/dev/null"
	figure "$title, ms to a working mount" "$(since_stamp box4)" 15000
	on box4 'systemctl stop recorder'
	figure "$title, files below the mount" "$(count_stray "$1")" 0
	repair_mount "$1"
}

reinstall_package() {
	say "the package is removed, and installed again"
	on box4 'apt remove --yes dfs && rmdir /mnt/unit && apt install ./dfs_*.deb'
	on box4 'test -e /mnt/unit/large'
}

kill_mounts_without_link() {
	say "both mounts die while the cluster is out of reach"
	local way
	on box4 'ip link set eth0 down'
	kill_on_laptop '(--foreground|none) /mnt/(unit|fstab)'
	eventually on box4 'journalctl --boot --unit mnt-fstab.mount | grep "cannot mount /mnt/fstab"'
	for way in unit fstab; do refused box4 "touch /mnt/$way/file" 'not permitted'; done
	refused box4 'dfs doctor' 'problem .*/mnt/unit is not mounted'
	printed 'problem .*/mnt/fstab is not mounted'
	on box4 'ip link set eth0 up'
	await_mounts
}

keep_stray_files() {
	say "the owner removes the mount point of the $1, and a new one has a stray file"
	local dir=/mnt/$1
	remove_mount "$1" box4 "$dir"
	eventually on box4 "rmdir $dir"
	on box4 "mkdir $dir && echo kept >$dir/stray"
	list_mount "$1" box4 "$dir"
	refused box4 "systemctl start $(unit_of "$1" "$dir")" 'failed'
	refused box4 'dfs doctor' "problem .*$dir.*\"stray\""
	enter box4 "$(grep -o "mv .*$dir.*" "$out/run/output")"
	on box4 "test -e $dir/large && grep kept $dir.old-1/stray"
}
