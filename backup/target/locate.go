package target

import (
	"context"
	"net/netip"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"

	"dfs/internal/base/hostfile/fstab"
	"dfs/internal/base/hostfile/mountinfo"
	"dfs/internal/client/backupjob"
	"dfs/internal/net/cluster"
	"dfs/internal/net/transport"
)

// shareTypes are the file systems that reach a server.
var shareTypes = []string{"nfs", "nfs4", "cifs", "smb3", "ceph", "fuse.glusterfs", "fuse.sshfs", "fuse.rclone"}

// IsShare reports whether a mount shows the files of a server.
func IsShare(m mountinfo.Mount) bool { return slices.Contains(shareTypes, m.Type) }

// serverForm finds the server in HOST:/PATH, USER@HOST:PATH, [IPV6]:/PATH and //HOST/SHARE.
var serverForm = regexp.MustCompile(`^(?://)?(?:[^@/:]*@)?(?:\[([^\]]*)\]|([^:/]*))`)

// Locate says where a target is, as this machine sees it.
func Locate(ctx context.Context, a Address, c Credentials) backupjob.Place {
	if !a.Remote() {
		dir, err := filepath.Abs(a.Path)
		if err != nil {
			return backupjob.Place{}
		}
		m, _ := mountinfo.At(fstab.MountPointOf(dir)) // the zero mount is no share
		return locateMount(ctx, m)
	}
	server := &url.URL{Host: a.Host}
	if endpoint, err := url.Parse(c.Endpoint); a.Scheme == S3 && err == nil {
		server = endpoint
	}
	return backupjob.Place{ServerIsLocal: isThisMachine(ctx, server.Hostname())}
}

// IsExposed reports whether others may read what a target at a place holds, so that its backups need a key.
func (a Address) IsExposed(p backupjob.Place) bool { return a.Remote() || p.IsElsewhere(false) }

func locateMount(ctx context.Context, m mountinfo.Mount) backupjob.Place {
	if !IsShare(m) {
		return backupjob.Place{}
	}
	server := serverForm.FindStringSubmatch(m.Source)
	return backupjob.Place{IsMountedShare: true, ServerIsLocal: isThisMachine(ctx, server[1]+server[2])}
}

// isThisMachine holds for any name of this machine.
func isThisMachine(ctx context.Context, host string) bool {
	if host == "" {
		return false
	}
	addrs, _ := transport.Resolve(ctx, host) // an unknown name is not this machine's
	return slices.ContainsFunc(addrs, func(ip netip.Addr) bool {
		return cluster.SameHost(netip.AddrPortFrom(ip, 0).String())
	})
}
