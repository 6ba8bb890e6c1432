#!/usr/bin/env bash
# Tests the Debian package on three boxes and a desktop, each a container with its own systemd: tests/boxes/run.sh
#
#   STEPS     what follows the README's lines: any of "notify backup reboot disk reinstall pool" (default: all)
#   PACKAGE   the package to test (default: one built from this tree)
#   MIRROR    the Debian mirror of the base image
#
# The base image is kept in out/boxes/base. After a failure, each machine's journal is in out/boxes/logs.
set -euo pipefail
cd "$(dirname "$0")/../.."
steps=${STEPS:-notify backup reboot disk reinstall pool}
for step in $steps; do
	[[ $step =~ ^(notify|backup|reboot|disk|reinstall|pool)$ ]] ||
		{ echo "STEPS: unknown step $step; known are notify, backup, reboot, disk, reinstall and pool" >&2; exit 2; }
done
out=$PWD/out/boxes
mkdir -p "$out"
exec 9>"$out/lock"
flock -n 9 || { echo "another make test-boxes is running in this directory" >&2; exit 1; }

recipe=(--variant=minbase "--include=systemd-sysv,dbus,fuse3,iproute2" bookworm)
if [ ! -d "$out/base" ] || ! grep -qsxF -- "${recipe[*]}" "$out/built-by"; then
	echo "building the base image, once; see $out/base.log"
	rm -rf --one-file-system "$out/base" "$out/built-by"
	# shellcheck disable=SC2016 # the fields are apt's
	mirror=${MIRROR:-$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)}
	unshare --mount debootstrap "${recipe[@]}" "$out/base" ${mirror:+"$mirror"} >"$out/base.log" 2>&1 ||
		{ tail "$out/base.log" >&2; exit 1; }
	rm -f "$out"/base/var/cache/apt/archives/*.deb "$out"/base/var/lib/apt/lists/*_*
	echo "${recipe[*]}" >"$out/built-by"
fi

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
