#!/usr/bin/env bash
# Builds a Debian package from the tree that packaging/install.sh stages, and prints its path.
#
#   packaging/deb.sh DIR ARCH BINARY [NATIVE]
#
# DEB_VERSION overrides the version. DEB_COMPRESSION is a type of dpkg-deb -Z (default: xz).
set -euo pipefail
umask 022
here=$(dirname "$0")
dir=$1 arch=$2
shift 2
version=${DEB_VERSION:-$("$here/version.sh" debian)}
export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$("$here/version.sh" time)}
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
chmod 755 "$stage"

DESTDIR=$stage PREFIX=/usr HELPERDIR=/usr/sbin ZSHDIR=/usr/share/zsh/vendor-completions \
	"$here/install.sh" install "$@" >/dev/null
gzip -9n "$stage"/usr/share/man/man?/*
for name in {mount,umount}.{fuse,fuseblk}; do
	ln -s "${name%.*}.dfs.8.gz" "$stage/usr/share/man/man8/$name.dfs.8.gz"
done
install -D -m 644 "$here/debian/needrestart.conf" "$stage/etc/needrestart/conf.d/dfs.conf"
install -D -m 644 "$here/debian/lintian-overrides" "$stage/usr/share/lintian/overrides/dfs"
install -D -m 644 "$here/debian/copyright" "$stage/usr/share/doc/dfs/copyright"
gzip -9n <"$here/../CHANGELOG.md" >"$stage/usr/share/doc/dfs/NEWS.gz"
sed "s/@VERSION@/$version/; s/@DATE@/$(date -uR -d "@$SOURCE_DATE_EPOCH")/" "$here/debian/changelog" |
	gzip -9n >"$stage/usr/share/doc/dfs/changelog.gz"

size=$(du -sk --apparent-size "$stage" | cut -f1)
mkdir "$stage/DEBIAN"
install -m 755 "$here"/debian/{preinst,postinst,prerm,postrm} "$stage/DEBIAN"
install -m 644 "$here/debian/conffiles" "$stage/DEBIAN"
sed "s/@VERSION@/$version/; s/@ARCH@/$arch/; s/@SIZE@/$size/" "$here/debian/control" >"$stage/DEBIAN/control"
(cd "$stage" && find usr -type f -print0 | LC_ALL=C sort -z | xargs -0 md5sum >DEBIAN/md5sums)

mkdir -p "$dir"
package=$dir/dfs_${version}_$arch.deb
dpkg-deb --root-owner-group -Z"${DEB_COMPRESSION:-xz}" --build "$stage" "$package" >/dev/null
echo "$package"
