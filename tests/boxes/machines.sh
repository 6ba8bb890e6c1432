# shellcheck shell=bash
# The machines of story.sh: their network, disks and power switches. The caller sets $out.

declare -A address=([box1]=10.0.0.1 [box2]=10.0.0.2 [box3]=10.0.0.3 [box4]=10.0.0.4 [tiny]=10.0.0.5
	[vault]=10.0.0.8 [desk]=10.0.0.9)
declare -A nspawn # the process that runs the machine
declare -A cgroup # the directory of its control group
declare -A disk   # the loop device of its data disk

make_network() {
	local name
	mount -t tmpfs tmpfs /run
	mknod --mode 666 /run/fuse c 10 229 # as udev makes it on a desktop
	mount -t cgroup2 cgroup2 /sys/fs/cgroup
	ip link add switch up type bridge
	for name in "${!address[@]}"; do
		ip netns add "$name"
		ip link add "$name" up master switch type veth peer name eth0 netns "$name"
		ip -netns "$name" address add "${address[$name]}/24" dev eth0
		ip -netns "$name" link set eth0 up
		ip -netns "$name" link set lo up
	done
}

# make_login_key prepares the logins of on. All machines have the host key of the base image.
make_login_key() {
	ssh-keygen -q -t ed25519 -N '' -f "$out/run/login"
	echo "127.0.0.1 $(<"$out/base/etc/ssh/ssh_host_ed25519_key.pub")" >"$out/run/known_hosts"
	cat >"$out/run/ssh_config" <<-CONFIG
		BatchMode yes
		IdentityAgent none
		IdentityFile "$out/run/login"
		UserKnownHostsFile "$out/run/known_hosts"
		UpdateHostKeys no
		KexAlgorithms curve25519-sha256
		LogLevel error
	CONFIG
}

# install_system NAME gives a machine a fresh Debian, with the package in root's home directory.
install_system() {
	local root=$out/run/$1 layer name
	layer=$(mktemp -d "$root.XXXXXX")
	if [ -d "$root" ]; then umount "$root"; fi
	mkdir -p "$root" "$layer"/{upper,work}
	mount -t overlay overlay -o "lowerdir=$out/base,upperdir=$layer/upper,workdir=$layer/work" "$root"
	echo "$1" >"$root/etc/hostname"
	systemd-id128 new >"$root/etc/machine-id"
	: >"$root/etc/resolv.conf"
	for name in "${!address[@]}"; do echo "${address[$name]} $name"; done >"$root/etc/hosts"
	printf '%s\n' '127.0.0.1 localhost' "${address[box1]} box" >>"$root/etc/hosts"
	printf '#!/bin/sh\ncase $1 in *yes/no*) echo yes ;; *) echo %s ;; esac\n' "$password" >"$root/usr/bin/ssh-askpass"
	chmod +x "$root/usr/bin/ssh-askpass"
	systemctl --quiet --root "$root" mask timers.target e2scrub_reap.service console-getty.service
	cp "$out/run/login.pub" "$root/etc/ssh/root.keys" # steps replace root's .ssh
	echo 'AuthorizedKeysFile .ssh/authorized_keys /etc/ssh/%u.keys' >"$root/etc/ssh/sshd_config.d/keys.conf"
	systemctl --quiet --root "$root" enable ssh
	printf '%s\n' 'quiet "2";' 'Dpkg::Use-Pty "0";' >"$root/etc/apt/apt.conf.d/quiet"
	{ # a container has no udev, which would make these for root's mounts
		echo 'c /dev/loop-control 0600 - - - 10:237'
		seq 0 255 | sed 's|.*|b /dev/loop& 0600 - - - 7:&|'
	} >"$root/etc/tmpfiles.d/loop.conf"
	cp "$out"/run/dfs_*.deb "$root/root"
}

# new_device TYPE SIZE makes a loop device with an empty file system, and sets $device.
new_device() {
	local image holder
	image=$(mktemp "$out/run/disk.XXXXXX")
	truncate --size "$2" "$image"
	"mkfs.$1" -q "$image" >/dev/null
	[ "$1" != ext4 ] || tune2fs -O encrypt "$image" >/dev/null
	device=$(losetup --find --show "$image")
	# The kernel defers the detachment until the last close, which is the end of this shell.
	# shellcheck disable=SC2034
	exec {holder}<"$device"
	losetup --detach "$device"
}

# new_disk NAME puts an empty data disk into a machine.
new_disk() {
	new_device ext4 4G
	disk[$1]=$device
	plug_disk "$1"
}

plug_disk() { cp -a --remove-destination "${disk[$1]}" "$out/run/$1/data-disk"; }
unplug_disk() { rm "$out/run/$1/data-disk"; }

# add_disk NAME lists a new disk in fstab. A container has no device units, so a service waits for the disk instead.
add_disk() {
	new_disk "$1"
	echo '/data-disk /srv/dfs ext4 nofail,x-systemd.requires=data-disk.service 0 0' >>"$out/run/$1/etc/fstab"
	cat >"$out/run/$1/etc/systemd/system/data-disk.service" <<-'UNIT'
		[Unit]
		DefaultDependencies=no
		[Service]
		Type=oneshot
		ExecStart=sh -c 'until [ -e /data-disk ]; do sleep 1; done'
		TimeoutStartSec=30s
	UNIT
}

# power_on NAME… returns when the machines accept logins.
power_on() {
	local name
	for name; do
		ip -netns "$name" link set eth0 up
		cgroup[$name]=$(mktemp -d "/sys/fs/cgroup/$name.XXXXXX")
		(
			echo $BASHPID >"${cgroup[$name]}/cgroup.procs"
			exec systemd-nspawn --boot --directory "$out/run/$name" --register no --keep-unit --link-journal no \
				--resolv-conf off --console read-only --network-namespace-path "/run/netns/$name" \
				--bind /run/fuse:/dev/fuse --capability CAP_NET_ADMIN \
				--system-call-filter 'open_by_handle_at bpf keyctl add_key' # the first for the NFS server, the rest for Docker
		) >>"$out/logs/$name.console" 2>&1 &
		nspawn[$name]=$!
	done
	for name; do eventually on "$name" 'systemctl is-active systemd-user-sessions && printenv XDG_SESSION_ID'; done
}

power_off() {
	local name
	for name; do
		kill "${nspawn[$name]}" # systemd-nspawn starts an orderly shutdown
		wait "${nspawn[$name]}"
		unset "nspawn[$name]"
	done
}

pull_plug() {
	local name
	for name; do
		kill -KILL "$(init_of "$name")"
		wait "${nspawn[$name]}" || true
		unset "nspawn[$name]"
	done
}

# cut_off NAME… makes the switch drop the packets of these machines. Their interfaces stay up, so nothing tells them.
cut_off() {
	local name
	for name; do ip link set "$name" nomaster; done
}

reconnect() {
	local name
	for name; do ip link set "$name" master switch; done
}

# set_frozen NAME 1|0 pauses or resumes all processes of a machine.
set_frozen() { echo "$2" >"${cgroup[$1]}/cgroup.freeze"; }

init_of() { pgrep --parent "${nspawn[$1]}" --exact systemd; }

# on [USER@]NAME SCRIPT runs a script in a login, by default of root, through sshd, PAM and logind. It connects to the
# machine's loopback address, which works without the link. The script has no terminal, so prompts read its input.
on() {
	local user=root
	[[ $1 != *@* ]] || user=${1%@*}
	timeout 5m nsenter --net="/run/netns/${1#*@}" ssh -F "$out/run/ssh_config" "$user@127.0.0.1" \
		"EDITOR=true SSH_ASKPASS_REQUIRE=force exec bash -e -o pipefail -c ${2@Q}"
}

eventually() {
	local deadline=$((SECONDS + 120)) output
	until output=$("$@" 2>&1); do
		[ $SECONDS -lt $deadline ] || { printf 'still false after 2 minutes: %s\n%s\n' "$*" "$output"; return 1; }
		sleep 1
	done
}

save_journals() {
	local name
	for name in "${!address[@]}"; do
		[ -d "$out/run/$name" ] || continue
		journalctl --directory "$out/run/$name/var/log/journal" >"$out/logs/$name.journal" || true
	done
}
