# shellcheck shell=bash disable=SC2154 # guest.sh sets $state
# The step "layouts" of guest.sh. On a box that has much else, the owner runs dfs setup, presses Enter and types yes.
# run.sh gives this guest its drives and a network card.
drive=/dev/disk/by-id/scsi-0QEMU_QEMU_HARDDISK_
card_address=192.168.1.10

as_owner() { runuser --user alice -- "$@"; }
format() { mkfs.ext4 -q -m 0 -E lazy_itable_init=1,lazy_journal_init=1 "$@"; }

# in_fstab SOURCE DIR TYPE OPTIONS
in_fstab() {
	mkdir -p "$2"
	echo "$* 0 0" >>/etc/fstab
}

# The disks at /srv/ssd, /srv/luks, /srv/data and /srv/backup are mounted by hand, so they need the lines that setup prints.
make_disks() {
	vgcreate --quiet box ${drive}ssd
	lvcreate --quiet --name store --extents 100%FREE box
	format /dev/box/store
	mount --mkdir /dev/box/store /srv/ssd

	head -c 64 /dev/urandom | install -m 600 /dev/stdin /etc/luks.key
	cryptsetup luksFormat --batch-mode --pbkdf pbkdf2 --pbkdf-force-iterations 1000 ${drive}luks /etc/luks.key
	echo "secret UUID=$(cryptsetup luksUUID ${drive}luks) /etc/luks.key luks" >/etc/crypttab
	cryptsetup open --key-file /etc/luks.key ${drive}luks secret
	format /dev/mapper/secret
	mount --mkdir /dev/mapper/secret /srv/luks

	mkfs.btrfs --quiet --label butter ${drive}btrfs
	mount ${drive}btrfs /mnt
	btrfs --quiet subvolume create /mnt/@docker
	btrfs --quiet subvolume create /mnt/@data
	umount /mnt
	in_fstab LABEL=butter /srv/docker btrfs subvol=@docker
	mount --mkdir -o subvol=@docker ${drive}btrfs /srv/docker
	mount --mkdir -o subvol=@data ${drive}btrfs /srv/data
	head -c 4M /dev/urandom | tee $state/film >/srv/data/film

	format -L auto ${drive}auto
	in_fstab LABEL=auto /srv/auto ext4 noauto,x-systemd.automount,x-systemd.idle-timeout=5

	format ${drive}backup
	mount --mkdir ${drive}backup /srv/backup
}

# With the policy mfs, each new file goes to the empty branch.
make_union() {
	local branch
	for branch in used empty; do
		format -L $branch -E "root_owner=$(id -u alice):$(id -g alice)" $drive$branch
		mount --mkdir $drive$branch /srv/$branch
		in_fstab LABEL=$branch /srv/$branch ext4 defaults
	done
	as_owner fallocate --length 64M /srv/used/album
	in_fstab /srv/used:/srv/empty /srv/union fuse.mergerfs allow_other,category.create=mfs,minfreespace=100M
	systemctl daemon-reload
	mount /srv/union
}

# tunnel_at ADDRESS gives the tunnel the better default route, as NetworkManager does.
tunnel_at() {
	printf '%s\n' '[Match]' Name=tun0 '[Network]' "Address=$1/24" '[Route]' Gateway=10.8.0.1 Metric=50 \
		>/etc/systemd/network/tun0.network
	systemctl restart systemd-networkd
	eventually leaves_from "$1"
}

leaves_from() { ip route get 192.0.2.1 2>&1 | grep -q "dev tun0 src $1 "; }

make_network() {
	printf '%s\n' '[Match]' 'Name=en*' '[Network]' Address=$card_address/24 '[Route]' Gateway=192.168.1.1 Metric=100 \
		>/etc/systemd/network/card.network
	printf '%s\n' '[NetDev]' Name=tun0 Kind=tun '[Tun]' KeepCarrier=yes >/etc/systemd/network/tun0.netdev
	systemctl --quiet enable systemd-networkd
	tunnel_at 10.8.0.2
}

make_messy_box() {
	say "a box with LVM, LUKS, btrfs, an automount, mergerfs, a tunnel and Docker"
	useradd --create-home alice
	echo 'alice ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/alice
	make_disks
	make_union
	make_network
	systemctl enable --quiet --now containerd.service docker.socket docker.service
	systemctl start srv-auto.automount
}

# press_enter NAME runs setup on a terminal, and keeps the screen. A question comes twice if setup refuses its own proposal.
press_enter() {
	TERM=xterm expect -f - <<-'EXPECT' | tr -d '\r' | tee "$state/$1.screen"
		set stty_init "columns 80 rows 24"
		set timeout 300
		set previous ""
		spawn -noecho runuser --user alice -- sudo dfs setup
		expect {
			-re {\(yes or no\) $} { send "yes\r"; exp_continue }
			-re {([^\n]*\?)\s\[[^]]*\] $} {
				if {$expect_out(1,string) eq $previous} { exit 1 }
				set previous $expect_out(1,string)
				send "\r"
				exp_continue
			}
			timeout { exit 1 }
			eof { exit [lindex [wait] 3] }
		}
	EXPECT
}

# said NAME PATTERN searches a screen, without regard to its line breaks.
said() { tr -s ' \n' ' ' <"$state/$1.screen" | grep -E -- "$2" >/dev/null; }

layouts_before_reboot() {
	mkdir $state
	make_messy_box
	say "dfs setup, with Enter and yes"
	press_enter first
	say "the commands that setup has left to the owner, some files, a container, and a reboot"
	sed -n '/^Carry out this plan/,$p' $state/first.screen | grep '^  [^ ].*sudo ' | as_owner bash -ex
	as_owner cp $state/film /mnt/dfs/film
	as_owner tee /mnt/dfs/note <<<hello
	tar -C /usr -c bin/busybox | docker import - busybox
	docker run --detach --name reader --restart always --init --network none --volume /mnt/dfs:/files busybox busybox sleep inf
	dfs pool status --wait-idle 2>&1 | cat # no progress display in a pipe
	systemctl reboot
}

has_files() { cmp $state/film /mnt/dfs/film && [ "$(as_owner cat /mnt/dfs/note)" = hello ]; }
pool_disks_below() { dfs disk ls | awk -v dir="$1/" '$3 == "ok" && index($NF "/", dir) == 1' | wc -l; }
source_is() { findmnt --noheadings --output SOURCE --mountpoint "$1" | grep -x -- "$2"; }

check_mount() {
	eventually systemctl is-active --quiet dfs-mount@mnt-dfs
	has_files
	as_owner cp $state/film /mnt/dfs/copy
	sync /mnt/dfs/copy
	dfs status --wait-healthy
}

check_boot() {
	findmnt --verify
	[ "$(systemctl is-system-running --wait)" = running ]
	if journalctl --boot --output cat | grep -E 'ordering cycle|Duplicate entry'; then false; fi
}

check_lvm() {
	source_is /srv/ssd /dev/mapper/box-store
	[ -n "$(find /srv/ssd -name node.json)" ]
}

check_luks() {
	source_is /srv/luks /dev/mapper/secret
	[ "$(pool_disks_below /srv/luks)" = 1 ]
}

check_btrfs() {
	said first 'files on [^.]*/srv/data[^.]* NOT protected'
	[ "$(pool_disks_below /srv/data)" = 1 ]
	[ -z "$(ls -A /srv/docker)" ]
	cmp $state/film /srv/data/film
}

check_automount() {
	[ "$(pool_disks_below /srv/auto)" = 1 ]
	[ "$(grep -c /srv/auto /etc/fstab)" = 1 ]
}

check_mergerfs() {
	[ "$(stat -c '%U %a' /srv/empty)" = 'alice 755' ]
	as_owner touch /srv/union/new
	as_owner test -s /srv/union/album
	[ -e /srv/empty/new ]
}

check_backup() {
	[ "$(pool_disks_below /srv/backup)" = 0 ]
	dfs backup ls /srv/backup/dfs-backup
	dfs backup job run nightly
	dfs backup extract /srv/backup/dfs-backup /film $state/restored 2>&1 | cat
	cmp $state/film $state/restored
}

has_promised_protection() {
	[ "$(dfs status --json | jq -r '.protection[] | "\(.risk)=\(.state)"' | head -n 4 | xargs)" = \
		'pool_disk=yes store_disk=yes deletion=yes site_loss=no' ]
}

check_protection() {
	said first "will survive a power cut, the deletion of files [^.]*, one dead pool disk and the death of the store's disk\."
	said first 'Fire or theft takes all your files'
	said first 'a dead pool disk yes: .* a dead SSD yes: .* deleted files yes: .* fire or theft no: '
	eventually has_promised_protection
}

started_at() { property "$1" "${2}TimestampMonotonic"; }

check_docker() {
	property docker.service Requires | grep dfs-ready@mnt-dfs.target
	eventually systemctl is-active --quiet docker.service
	[ "$(started_at docker.service ExecMainStart)" -gt "$(started_at dfs-mount@mnt-dfs.service ActiveEnter)" ]
	[ "$(docker exec reader busybox cat /files/note)" = hello ]
}

check_second_setup() {
	press_enter second
	said second 'Setup has nothing to add'
	if said second 'Left to you'; then false; fi
}

# The restart makes the mount connect anew.
check_vpn() {
	said first "The plan:.*$card_address.*Carry out"
	dfs status | grep "^guest  *$card_address:"
	tunnel_at 10.8.0.3
	if ip address | grep 10.8.0.2/; then false; fi
	as_owner dd if=$state/film of=/mnt/dfs/later conv=fsync status=none
	systemctl restart dfs-mount@mnt-dfs
	has_files
	cmp $state/film /mnt/dfs/later
}

# Each check runs in the background, where errexit holds although its failure is caught. So one failure hides no other.
layouts_after_reboot() {
	local name failures=''
	for name in mount boot lvm luks btrfs automount mergerfs backup protection docker second_setup vpn; do
		say "after the reboot: $name"
		(
			trap 'echo "false at line $LINENO of layouts.sh: $BASH_COMMAND" >&2' ERR
			check_$name
		) &
		wait $! || failures+=" $name"
	done
	say "failed checks:${failures:- none}"
	[ -z "$failures" ]
}
