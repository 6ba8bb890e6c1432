#!/usr/bin/env bash
# Tests the Debian package and the manual on several machines, each a container with its own systemd: tests/boxes/run.sh
#
#   STEPS     what follows the first cluster: any of the steps below, in that order (default: all)
#   ROUNDS    how often the step failover cuts off the box of its database (default: 5)
#   PACKAGE   the package to test (default: one built from this tree)
#   MIRROR    the Debian mirror of the base image
#
# The first cluster has three boxes without a pool, and a desktop. The steps check:
#
#   notify      a webhook's messages from inside the unit's sandbox, also without a majority
#   backup      the guide to backups; jobs into directories, disks that take turns, and a network mount
#   shares      the lines of dfs serve, with real clients and nginx
#   household   that guide, a reboot, an upgrade, a given certificate, and Samba for accounts
#   reboot      the order of a shutdown, a desktop that is up before the nodes, a late data disk; that no login waits
#   recipes     Samba and NFS, also when their machine boots long before the nodes
#   watching    the mounts and the service of a media server, also at such a boot
#   disk        the repair with a new disk
#   reinstall   the repair of a reinstalled machine
#   pool        pool disks inside the sandbox, a start with missing and dead disks, and a storage node
#   disaster    the loss of every box, and the restore
#   mirror      the recipes for one box with a mirror
#   readme      the README from one box to three, with a dead pool disk and the loss of the system, the store and both
#   laptop      that mv and poweroff lose no file, with each way to mount, with and without the link
#   shutdown    that one box and all boxes shut down in time, under programs that save at their stop
#   mountpoint  a service that writes before the mount, a killed mount, a removed package, and stray files
#   services    the lines for Docker, Compose and Swarm, with PostgreSQL; the advice of dfs doctor
#   failover    that a database without a file lock loses no row when its box is cut off or paused
#   outages     that mounts with end-on-fence outlast elections, a rolling upgrade, an outage and flapping links
#   encryption  that guide, a power cut of three boxes, one that stays locked, and a lone box without its system disk
#   owner       the guides' recipes for one box, from dfs setup to leaving dfs
#
# The base image is kept in out/boxes/base. After a failure, each machine's journal is in out/boxes/logs.
set -euo pipefail
cd "$(dirname "$0")/../.."
known="notify backup shares household reboot recipes watching disk reinstall pool disaster mirror readme"
known+=" laptop shutdown mountpoint services failover outages encryption owner"
steps=${STEPS:-$known}
for step in $steps; do
	[[ " $known " == *" $step "* ]] || { echo "STEPS: unknown step $step; known are: $known" >&2; exit 2; }
done
[ "$steps" != "$known" ] || steps+=" coverage"
out=$PWD/out/boxes
mkdir -p "$out"
exec 9>"$out/lock"
flock -n 9 || { echo "another make test-boxes is running in this directory" >&2; exit 1; }

tests/boxes/image.sh "$out"

rm -rf --one-file-system "$out/run" "$out/logs"
mkdir "$out/run" "$out/logs"
if [ -n "${PACKAGE:-}" ]; then
	cp "$PACKAGE" "$out/run/dfs_given.deb"
else
	DEB_COMPRESSION=none make --no-print-directory deb ARCHS="$(dpkg --print-architecture)" DIST="$out/run" >/dev/null
fi

# The containers' control groups are below this one, which is a child of the caller's.
cgroup=$(findmnt --first-only --noheadings --types cgroup2 --output TARGET)$(sed -n 's/^0:://p' /proc/self/cgroup)
cgroup=$(mktemp -d "$cgroup/dfs-boxes.XXXXXX")
trap 'find "$cgroup" -type d -delete; rm -rf --one-file-system "$out/run"' EXIT

# The story is the first process of its namespaces. So its end takes every process, mount and interface with it.
(
	echo $BASHPID >"$cgroup/cgroup.procs"
	# shellcheck disable=SC2086 # steps is a list
	exec unshare --cgroup --mount --net --pid --kill-child --mount-proc tests/boxes/story.sh "$out" $steps
) </dev/null || { echo "test-boxes: FAILED; see $out/logs" >&2; exit 1; }
echo "test-boxes: passed in $SECONDS s"
