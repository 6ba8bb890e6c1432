#!/usr/bin/env bash
# Makes sure this box has what a make target needs: a Go toolchain of at least the
# version in go.mod, and Debian/Ubuntu packages. Prints nothing when all is there.
#
#   scripts/setup.sh build     what `make build` and `make demo` need
#   scripts/setup.sh check     what `make check` needs: only Go
#   scripts/setup.sh lint      what `make lint` needs: Go, Node.js and npm
#   scripts/setup.sh core      what `make test` needs; without root it only names the missing packages
#   scripts/setup.sh test      the same for `make test` with ALL=1 or PKG
#   scripts/setup.sh race      what `make race` needs
#   scripts/setup.sh arm64     what `make test-arm64` needs
#   scripts/setup.sh long      what `make test-long`, the soak and the benchmarks need, root among it
#   scripts/setup.sh spec      what `make spec` needs
#   scripts/setup.sh deb       what `make deb` needs
#   scripts/setup.sh vm        what `make test-vm` needs, root among it
#   scripts/setup.sh boxes     what `make test-boxes` needs, root among it
#   scripts/setup.sh peers     MooseFS, GlusterFS, mergerfs, restic, SQLite and PostgreSQL for the benchmarks;
#                              their services stay off
#
# The last line of its standard output is the go command to use.
set -euo pipefail
cd "$(dirname "$0")/.."
purpose=${1:?usage: scripts/setup.sh build|check|lint|core|test|race|arm64|long|spec|deb|vm|boxes|peers}

say() { echo "dfs setup: $*" >&2; }
have() { command -v "$1" >/dev/null 2>&1; }
die() { say "$*"; exit 1; }

# apt_get waits up to 30 minutes for apt's locks, which automatic upgrades hold on a new box.
# apt's own DPkg::Lock::Timeout covers neither the lock of its lists nor that of its downloads.
apt_get() {
	local deadline=$((SECONDS + 1800)) errors holder announced=
	until { errors=$(LC_ALL=C DEBIAN_FRONTEND=noninteractive apt-get -qq "$@" 2>&1 >&3); } 3>&2; do
		if ! holder=$(grep -m 1 'Could not get lock' <<<"$errors") || [ $SECONDS -ge $deadline ]; then
			echo "$errors" >&2
			return 1
		fi
		[ -n "$announced" ] || say "waiting up to 30 minutes for another program to release apt (${holder#E: })"
		announced=yes
		sleep 2
	done
}

apt_install() {
	say "installing $*"
	apt_get update || true # one unreachable source need not matter
	apt_get install -y --no-install-recommends "$@" || die "$* could not be installed; correct the error above, and try again"
}

missing=()
need() { have "$1" || missing+=("$2"); } # need COMMAND PACKAGE

# Programs that are no Debian packages go here. In the source tree they would belong to root after sudo.
tools=${XDG_CACHE_HOME:-$HOME/.cache}/dfs-tools
PATH=$PATH:/usr/sbin:/sbin:$tools

# have_browser looks where tests/support/chromium looks.
have_browser() {
	{ have "${DFS_CHROMIUM:-chromium}" || have chromium-browser || have google-chrome; } &&
		{ have "${DFS_CHROMEDRIVER:-chromedriver}" || have chromium.chromedriver; }
}

# What no package can supply is checked before the first installation.
if [ "$purpose" = long ]; then
	[ "$(id -u)" -eq 0 ] || die "this needs root: use sudo. make test needs none"
	if ! have_browser && grep -qsE '^ID(_LIKE)?=.*ubuntu' /etc/os-release; then
		die "this needs a browser, and Ubuntu's chromium is a snap, which cannot read the tests' files. Install Google Chrome" \
			"and its chromedriver, and put both on the PATH, or name them in DFS_CHROMIUM and DFS_CHROMEDRIVER"
	fi
fi

# An installed Go is used if it has at least the version $want. Otherwise $recommended is fetched, the newest patch.
want=$(awk '$1 == "go" { print $2; exit }' go.mod)
recommended=$(awk '$1 == "toolchain" { print substr($2, 3); exit }' go.mod)
export GOTOOLCHAIN=local

# newer_or_equal A B: is version A at least B?
newer_or_equal() { [ "$(printf '%s\n%s\n' "$2" "$1" | sort -V | head -n 1)" = "$2" ]; }

version_of() { (cd / && "$1" env GOVERSION 2>/dev/null | sed 's/^go//; s/[ -].*//'); }

# usable GO: can this go command build us?
usable() {
	local version
	version=$(version_of "$1") && [ -n "$version" ] && newer_or_equal "$version" "$want"
}

find_go() {
	local candidate
	for candidate in "$(command -v go || true)" /usr/local/go/bin/go /usr/lib/go/bin/go; do
		if [ -n "$candidate" ] && [ -x "$candidate" ] && usable "$candidate"; then
			echo "$candidate"
			return 0
		fi
	done
	return 1
}

# toolchain_by_module OLDGO downloads the toolchain as a module, which any Go can do. A mirror may lag, so it takes
# the newest patch up to $recommended that is served.
toolchain_by_module() (
	cd /
	arch=$("$1" env GOHOSTARCH)
	for patch in $(seq "${recommended##*.}" -1 "${want##*.}"); do
		version=${recommended%.*}.$patch
		module=golang.org/toolchain@v0.0.1-go$version.linux-$arch
		dir=$("$1" env GOMODCACHE)/$module
		if [ ! -x "$dir/bin/go" ]; then
			say "fetching the Go $version toolchain (the installed Go is too old)"
			if ! out=$(GO111MODULE=on "$1" mod download "$module" 2>&1); then
				first_error=${first_error:-$out}
				[[ $out != *timeout* ]] || break
				continue
			fi
			chmod +x "$dir"/pkg/tool/*/* "$dir"/bin/* || exit
		fi
		echo "$dir/bin/go"
		exit
	done
	die "no Go toolchain could be downloaded: install Go $recommended. $first_error"
)

# unpack_promtool takes the program out of Debian's package, because installing the package would start a server.
unpack_promtool() (
	dir=$(mktemp -d) && trap 'rm -rf "$dir"' EXIT || exit
	say "unpacking promtool into $tools"
	download() { (cd "$dir" && { apt-get download -qq promtool || apt-get download -qq prometheus; }) &>/dev/null; }
	download || { apt_get update && download; } || exit
	dpkg-deb --fsys-tarfile "$dir"/*.deb | tar -xO ./usr/bin/promtool >"$dir/promtool" && install -D "$dir/promtool" "$tools/promtool"
)

# build_versitygw GO uses -trimpath, because Go's cache has the common packages in that form.
build_versitygw() {
	say "building versitygw into $tools"
	CGO_ENABLED=0 GOBIN=$tools nice "$1" install -trimpath -ldflags=-w github.com/versity/versitygw/cmd/versitygw@v1.12.0 >&2
}

# fetch_release_modules GO: some tests build the releases in a namespace without a network.
fetch_release_modules() (
	dir=$(mktemp -d) && trap 'rm -rf "$dir"' EXIT || exit
	for commit in $(grep -oE '[0-9a-f]{40}' tests/harness/release.go); do
		git cat-file -e "$commit" 2>/dev/null || continue # scripts/history.sh explains a shallow clone
		git archive "$commit" go.mod go.sum | tar -x -C "$dir"
		"$1" -C "$dir" mod download || die "the modules of the release ${commit:0:7} could not be downloaded"
	done
)

# disable_units takes one unit at a time, because systemctl refuses a list with a unit that this release lacks.
disable_units() {
	local unit
	for unit; do systemctl disable --quiet "$unit" || true; done
}

# install_peer COMMAND PACKAGE ["UNITS"] installs a part of a server, unless COMMAND is there. Some releases'
# packages enable and start their services, which listen on every interface. So the units are masked during the
# installation and disabled after it.
# shellcheck disable=SC2086 # UNITS is a list
install_peer() (
	! have "$1" || exit 0
	[ "$(dpkg-query -W -f '${db:Status-Status}' "$2" 2>/dev/null)" != installed ] || exit 0 # its services may be in use
	[ "$(id -u)" -eq 0 ] && have apt-get || die "$2 cannot be installed without root and apt-get"
	units=${3:-}
	if [ -n "$units" ] && [ -d /run/systemd/system ]; then
		systemctl mask --quiet --runtime $units || die "$2 is not installed, because its services could not be masked"
		trap 'systemctl unmask --quiet --runtime $units && disable_units $units || true' EXIT
	elif have systemctl; then # an image that may boot later
		trap 'disable_units $units' EXIT
	fi
	apt_install "$2"
) >&2

# install_postgres accepts any release, because one may be in use. Its server is not on the PATH.
install_postgres() {
	compgen -G '/usr/lib/postgresql/*/bin/postgres' >/dev/null || install_peer "" postgresql postgresql.service
}

if [ "$purpose" = peers ]; then # the benchmark reports a peer that is missing
	install_peer mfsmaster moosefs-master moosefs-master.service || true
	install_peer mfschunkserver moosefs-chunkserver moosefs-chunkserver.service || true
	install_peer restic restic || true
	install_peer mfsmount moosefs-client || true
	install_peer glusterd glusterfs-server "glusterd.service glustereventsd.service" || true
	install_peer mergerfs mergerfs || true
	install_peer sqlite3 sqlite3 || true
	install_postgres || true
fi
if [ "$purpose" != check ] && [ "$purpose" != lint ]; then
	need fusermount3 fuse3
	need ip iproute2
fi
if [ "$purpose" = core ] || [ "$purpose" = test ] || [ "$purpose" = long ]; then
	need python3 python3
	need setfacl acl
	need setfattr attr
	need mkfs.ext4 e2fsprogs
	need mkfs.xfs xfsprogs
	need mkfs.btrfs btrfs-progs
fi
if [ "$purpose" = test ] || [ "$purpose" = long ]; then
	need git git # the program, for a workload
	need sqlite3 sqlite3
	need dbus-daemon dbus-daemon # the program, without the system bus
	need qemu-io qemu-utils
	need xz xz-utils
	need sftp openssh-client
fi
if [ "$purpose" = long ]; then
	[ -d /usr/lib/python3/dist-packages/aiosmtpd ] || missing+=(python3-aiosmtpd)
	need rsync rsync
	need mkfs.exfat exfatprogs
	need mount.exfat-fuse exfat-fuse
	need mkfs.ntfs ntfs-3g
	need mergerfs mergerfs
	need make make
	need groff groff-base
	need lintian lintian
	need systemd-analyze systemd
	need pgrep procps
	need openssl openssl
	need sshfs sshfs
	need rclone rclone
	need litmus litmus
	need mount.davfs davfs2
	need cadaver cadaver
	need inotifywait inotify-tools
	have_browser || missing+=(chromium chromium-driver)
	[ -d /usr/share/fonts/truetype/dejavu ] || missing+=(fonts-dejavu-core)
fi
if [ "$purpose" = deb ] || [ "$purpose" = long ] || [ "$purpose" = vm ]; then
	need dpkg-deb dpkg
fi
if [ "$purpose" = vm ]; then
	need qemu-system-x86_64 qemu-system-x86
fi
if [ "$purpose" = boxes ]; then
	need systemd-nspawn systemd-container
	need pgrep procps
	need ssh openssh-client
	need mkfs.xfs xfsprogs
fi
if [ "$purpose" = vm ] || [ "$purpose" = boxes ]; then
	[ "$(id -u)" -eq 0 ] || { say "debootstrap needs root: sudo make test-$purpose"; exit 1; }
	need debootstrap debootstrap
	need mkfs.ext4 e2fsprogs
	[ -e /usr/share/keyrings/debian-archive-keyring.gpg ] || missing+=(debian-archive-keyring)
fi
if [ "$purpose" = arm64 ] || [ "$purpose" = long ]; then
	[ "$(uname -m)" = aarch64 ] || need qemu-aarch64 qemu-user
fi
if [ "$purpose" = spec ]; then
	need spin spin
fi
if [ "$purpose" = spec ] || [ "$purpose" = race ] || [ "$purpose" = long ]; then # for spin's verifier and the race detector
	need gcc gcc
	[ -e /usr/include/stdio.h ] || missing+=(libc6-dev)
fi
gocmd=$(find_go || true)
if [ -z "$gocmd" ] && ! have go; then
	missing+=(golang-go)
fi
if [ "$purpose" = long ] && [ -n "$gocmd" ] && ! have versitygw; then
	build_versitygw "$gocmd" >&2 & # apt leaves the processors idle
fi
if [ ${#missing[@]} -gt 0 ]; then
	if [ "$(id -u)" -eq 0 ] && have apt-get; then
		apt_install ca-certificates "${missing[@]}"
	else
		if have apt-get; then
			say "this box lacks: ${missing[*]}. Run once: sudo apt-get install -y ${missing[*]}"
		else
			say "this box lacks: ${missing[*]}; install them with its package manager"
		fi
		# make test can do without everything but Go.
		[[ $purpose = core || $purpose = test ]] && [[ ${missing[*]} != *golang-go* ]] || exit 1
		say "the tests that need them will be left out"
	fi
fi
if [ "$purpose" = lint ] && ! { have npm && newer_or_equal "$(node --version)" v26; }; then # Debian's is too old
	die "make lint needs Node.js 26 or later, with npm: install it from nodejs.org, and put it on the PATH"
fi
if [ "$purpose" = long ]; then # tests/shares; the 9P clients come with a server
	install_peer nginx nginx nginx.service
	install_peer diodcat diod diod.service
fi
if [ "$purpose" = long ]; then # tests/watch; Syncthing's other units are per user, and the package enables none of them
	install_peer syncthing syncthing syncthing-resume.service
fi
if [ "$purpose" = long ]; then # tests/links sets firewalls in its own namespaces
	install_peer nft nftables nftables.service
fi
if [ "$purpose" = long ] && ! have promtool; then
	unpack_promtool || die "promtool could not be fetched, and tests/monitoring needs it: install Prometheus"
fi
if [ -z "$gocmd" ]; then
	gocmd=$(find_go || true)
fi
if [ -z "$gocmd" ]; then
	gocmd=$(toolchain_by_module "$(command -v go)")
fi
if [ "$purpose" = long ]; then # the servers of tests/repository
	install_peer sshd openssh-server "ssh.service ssh.socket"
fi
if [ "$purpose" = long ]; then # tests/recipes; a package with services comes before those that depend on it
	install_peer smbd samba "smbd.service nmbd.service samba-ad-dc.service"
	install_peer "" samba-vfs-modules
	install_peer "" python3-samba
	install_peer smbclient smbclient
	install_peer rpcbind rpcbind "rpcbind.service rpcbind.socket"
	install_peer rpc.statd nfs-common "nfs-client.target rpc-statd.service"
	install_peer ganesha.nfsd nfs-ganesha "nfs-ganesha.service nfs-ganesha-lock.service"
	install_peer "" nfs-ganesha-vfs
	install_peer nfs-cp libnfs-utils
	install_postgres
fi
if [ "$purpose" = long ]; then
	fetch_release_modules "$gocmd"
	wait
	have versitygw || build_versitygw "$gocmd" || die "versitygw could not be built, and the tests of S3 need it"
fi
if [ "$purpose" = deb ] && ! newer_or_equal "$(version_of "$gocmd")" "$recommended"; then
	say "warning: Go $(version_of "$gocmd") lacks the security fixes of Go $recommended, and so will this package." \
		"Install that version before you hand the package on"
fi
echo "$gocmd"
