package tidy

import (
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// direction says what some packages may not import; see under for the form of paths.
type direction struct {
	from   []string
	except []string
	deny   []string
	allow  []string // of what deny names
	tests  bool     // the rule holds for test files too
	why    string
}

// levels lists the directories from the top down, as the tree in docs/internals/architecture.md does. A package imports
// only from its own directory and from later ones.
var levels = []string{
	"bench", "tests", "cmd/dfs", "host", "recovery", "backup", "node", "share", "fileserver", "admin", "posixclient",
	"fuse", "fs", "lockserver", "blockstore", "pool", "wal",
	"internal/client", "internal/net", "internal/auth", "internal/wire", "internal/space", "internal/vocab", "internal/base",
}

// levelOf returns the index in levels, or -1.
func levelOf(pkg string) int {
	return slices.IndexFunc(levels, func(level string) bool { return under(pkg, []string{"dfs/" + level}) })
}

// dfs returns the import paths of these directories.
func dfs(dirs ...string) (paths []string) {
	for _, dir := range dirs {
		paths = append(paths, "dfs/"+dir)
	}
	return paths
}

// internal returns the paths of these packages below dfs/internal.
func internal(names ...string) (paths []string) {
	for _, name := range names {
		paths = append(paths, "dfs/internal/"+name)
	}
	return paths
}

var directions = []direction{
	{from: []string{"dfs/internal/base/errors"}, deny: []string{"dfs/"}, tests: true, why: "all import it"},
	{from: []string{"dfs/internal/net/transport"}, deny: []string{"dfs/"}, allow: internal("base", "vocab", "auth/pki"), why: "transport lies below the mux"},
	{from: []string{"dfs/admin"}, deny: []string{"dfs/fuse", "dfs/posixclient"}, why: "admin reaches nodes over the wire"},
	{from: []string{"dfs/cmd/dfs/cli/shell", "dfs/share/copytree"}, deny: []string{"dfs/blockstore", "dfs/lockserver", "dfs/fs", "dfs/fuse"},
		why: "these are thin clients"},
	{from: dfs("share"), deny: dfs("admin", "blockstore", "lockserver", "fuse", "fileserver"),
		allow: dfs("fileserver/router"), why: "a share is a thin client"},
	{from: dfs("cmd"), except: dfs("cmd/dfs/cli"), deny: dfs("backup/chain", "backup/repo", "backup/restore", "backup/extract"),
		allow: dfs("backup/repo/prune", "backup/repo/unattended"), why: "commands reach backups through backupset"},
	{from: dfs("backup"), except: dfs("backup/backupset"), deny: dfs("backup/chain"), why: "only backupset knows both formats"},
	{from: dfs("recovery"), deny: dfs("backup"), allow: dfs("backup/destname", "backup/extract"),
		why: "what does not read a backup's format reads files through fsimage"},
	{from: dfs("fs/fsimage"), deny: dfs("fs", "lockserver", "blockstore/"), allow: dfs("fs/layout", "fs/fsimage", "blockstore/damage"),
		why: "fsimage needs no file server, no locks and no particular store"},
	{from: dfs("recovery/salvage"), deny: dfs("internal/net", "internal/client", "node", "pool/poolrpc"), why: "salvage needs no cluster"},
	{from: dfs("node/observe"), deny: dfs("node"), allow: dfs("node/observe"), why: "what observes a node knows none of its services"},
	{from: []string{"dfs/wal"}, deny: []string{"dfs/"}, why: "wal knows nobody",
		allow: append(internal("vocab/blockio", "base/crc", "space/diskspace", "base/errors",
			"base/fields", "base/hostfile/directio", "base/hostfile/lockfile", "base/pagemem", "base/progress"), "dfs/wal")},
	{from: []string{"dfs/wal/seglog"}, deny: []string{"dfs/wal$"}, why: "the segmented log knows no records"},
	{from: []string{"dfs/blockstore/device"}, deny: []string{"dfs/blockstore/raftstore", "dfs/blockstore/blockrpc"}, tests: true, why: "the device knows neither Raft nor the network"},
	{from: []string{"dfs/blockstore/raftstore"}, deny: []string{"dfs/blockstore/device", "dfs/blockstore/blockrpc"}, why: "raftstore works on interfaces"},
	{from: []string{"dfs/lockserver"}, deny: []string{"dfs/fs", "dfs/wal", "dfs/blockstore/"}, allow: dfs("blockstore/packed"), why: "lockserver imports blockstore's contract alone"},
	{from: []string{"dfs/fs"}, deny: []string{"dfs/blockstore/", "dfs/lockserver/", "dfs/wal/seglog"}, allow: dfs("blockstore/damage", "blockstore/packed"),
		why: "the file server works on interfaces"},
	{from: []string{"dfs/fuse"}, except: dfs("fuse/replay", "fuse/activity"), deny: []string{"dfs/"}, why: "fuse knows the FileSystem interface alone, the clock and the replay",
		allow: append(internal("base/boottime", "base/lineage", "base/errors", "base/escape", "vocab/feed",
			"base/hostfile/mountinfo", "base/retry", "base/runtimer", "vocab/sleep"),
			"dfs/fs$", "dfs/fs/receipt", "dfs/fuse/")},
	{from: []string{"dfs/posixclient"}, deny: []string{"dfs/"}, why: "posixclient imports the wire API only",
		allow: internal("net/cluster", "client/config", "base/errors", "vocab/bytime", "vocab/withheld",
			"client/fileconn", "base/oflag", "base/parse", "wire")},
	{from: []string{"dfs/internal/client/fileconn"}, deny: []string{"dfs/"}, why: "a thin client's connection knows the wire alone",
		allow: internal("net/cluster", "vocab/away", "base/chans", "base/errors", "vocab/lockstate", "base/oflag",
			"base/progress", "base/retry", "vocab/sleep", "base/version", "net/history", "net/link", "wire")},
	{from: []string{"dfs"}, except: dfs("tests", "bench"),
		deny: []string{"dfs/tests/support"}, why: "test support is for tests and benchmarks"},
	{from: []string{"dfs"}, deny: []string{"dfs/tests/support/simdisk", "dfs/tests/support/smalldisk"}, why: "simulated disks are for test files"},
	{from: []string{"dfs"}, except: []string{"dfs/blockstore/raftstore", "dfs/bench"}, deny: []string{"github.com/hashicorp"}, tests: true, why: "raft belongs to raftstore"},
	{from: []string{"dfs"}, except: []string{"dfs/blockstore/device", "dfs/blockstore/raftstore"}, deny: []string{"go.etcd.io/bbolt"}, why: "bbolt belongs to the device's map and to raftstore"},
	{from: []string{"dfs"}, except: []string{"dfs/blockstore"}, deny: []string{"go.etcd.io/bbolt"}, tests: true,
		why: "only tests of the block store open its bbolt files"},
	{from: []string{"dfs"}, except: []string{"dfs/fuse", "dfs/bench", "dfs/tests"}, deny: []string{"github.com/hanwen/go-fuse"}, tests: true, why: "go-fuse belongs to fuse"},
	{from: []string{"dfs"}, except: []string{"dfs/blockstore/blockrpc", "dfs/lockserver/lockrpc", "dfs/fs/filerpc", "dfs/posixclient", "dfs/admin", "dfs/internal",
		"dfs/cmd/dfs/cli", "dfs/host", "dfs/recovery", "dfs/backup", "dfs/node", "dfs/share", "dfs/fileserver", "dfs/pool",
		"dfs/tests/support", "dfs/tests/tools",
		"dfs/bench$"}, // for a subscriber that never reads
		deny: []string{"google.golang.org/grpc", "google.golang.org/protobuf", "dfs/internal/wire"}, why: "gRPC belongs to the *rpc packages"},
	{from: []string{"dfs"}, except: dfs("cmd/dfs$"), deny: []string{"github.com/spf13/cobra"}, tests: true, why: "flags belong to cmd"},
}

// under reports whether path is one of the list's, or below one ("x": x and below, "x/": below x, "x$": x).
func under(path string, list []string) bool {
	for _, p := range list {
		if exact, only := strings.CutSuffix(p, "$"); only && path == exact {
			return true
		}
		if path == p || strings.HasPrefix(path, strings.TrimSuffix(p, "/")+"/") {
			return true
		}
	}
	return false
}

// wrong returns the reason why a file of from may not import pkg, "" if it may.
func wrong(from, pkg string, testFile bool) string {
	if levelOf(from) < 0 && from != "dfs/internal" {
		return "the importing package lies on no level"
	}
	if !testFile && under(pkg, []string{"dfs"}) && levelOf(pkg) < levelOf(from) {
		return "imports point down"
	}
	for _, d := range directions {
		if !under(from, d.from) || under(from, d.except) || testFile && !d.tests {
			continue
		}
		if own := from == pkg; !own && under(pkg, d.deny) && !under(pkg, d.allow) {
			return d.why
		}
	}
	return ""
}

func TestImportsPointDown(t *testing.T) {
	for _, s := range sources(t) {
		for _, spec := range s.file.Imports {
			pkg, err := strconv.Unquote(spec.Path.Value)
			if err != nil {
				t.Fatal(err)
			}
			if why := wrong(path.Join("dfs", path.Dir(s.path)), pkg, s.test); why != "" {
				t.Errorf("%s imports %s: %s", s.path, pkg, why)
			}
		}
	}
}

func TestTheArchitectureDrawsTheLevels(t *testing.T) {
	page, err := os.ReadFile(path.Join(root, "docs/internals/architecture.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, tree, _ := strings.Cut(string(page), "## The tree\n")
	tree, _, _ = strings.Cut(tree, "\n## ")
	var drawn []string
	for _, line := range regexp.MustCompile(`(?m)^    ([a-z/]+) `).FindAllStringSubmatch(tree, -1) {
		drawn = append(drawn, line[1])
	}
	if !slices.Equal(drawn, levels) {
		t.Errorf("the page has %v, and the test %v", drawn, levels)
	}
}

// TestDirections: the rules bite, and let through what they should.
func TestDirections(t *testing.T) {
	for _, c := range []struct {
		from, pkg string
		allowed   bool
	}{
		{"dfs/wal", "dfs/blockstore", false},
		{"dfs/wal", "dfs/internal/base/errors", true},
		{"dfs/wal/seglog", "dfs/wal", false},
		{"dfs/wal", "dfs/internal/auth/pki", false},
		{"dfs/fuse", "dfs/internal/vocab/lockstate", false},
		{"dfs/posixclient", "dfs/internal/net/transport", false},
		{"dfs/internal/client/fileconn", "dfs/internal/base/hostfile/durable", false},
		{"dfs/wal", "context", true},
		{"dfs/fs/fsimage", "dfs/fs/layout", true},
		{"dfs/fs/fsimage/logical", "dfs/fs", false},
		{"dfs/recovery/salvage", "dfs/backup/archive", false},
		{"dfs/internal/stray", "context", false},
		{"dfs/internal/net/cluster", "dfs/blockstore", false},
		{"dfs/internal/client/config", "dfs/fs", false},
		{"dfs/fileserver/mounting", "dfs/host/setup", false},
		{"dfs/node", "dfs/fileserver", true},
		{"dfs/share/p9d", "dfs/fileserver/router", true},
		{"dfs/share", "dfs/fileserver", false},
		{"dfs/share/davd", "dfs/host/household", false},
		{"dfs/blockstore", "dfs/wal", true},
		{"dfs/blockstore/device", "dfs/lockserver", false},
		{"dfs/blockstore/blockrpc", "dfs/blockstore/raftstore", true},
		{"dfs/blockstore/blockrpc", "github.com/hashicorp/raft", false},
		{"dfs/blockstore/raftstore", "github.com/hashicorp/raft", true},
		{"dfs/lockserver", "dfs/blockstore", true},
		{"dfs/lockserver", "dfs/blockstore/raftstore", false},
		{"dfs/lockserver/lockrpc", "google.golang.org/grpc", true},
		{"dfs/lockserver", "google.golang.org/grpc", false},
		{"dfs/fs", "dfs/lockserver", true},
		{"dfs/fs", "dfs/lockserver/lockrpc", false},
		{"dfs/fs/filerpc", "google.golang.org/grpc/codes", true},
		{"dfs/fs/layout", "google.golang.org/grpc/codes", false},
		{"dfs/fuse", "dfs/fs", true},
		{"dfs/fuse", "dfs/fs/layout", false},
		{"dfs/posixclient", "dfs/fs", false},
		{"dfs/posixclient", "dfs/internal/wire/filepb", true},
		{"dfs/internal/client/fileconn", "dfs/fs", false},
		{"dfs/fs", "github.com/hanwen/go-fuse/v2/fuse", false},
		{"dfs/fs", "github.com/spf13/cobra", false},
		{"dfs/blockstore/raftstore", "dfs/tests/support/simdisk", false},
		{"dfs/tests/harness", "dfs/tests/support/simdisk", false},
		{"dfs/wal/seglog", "dfs/internal/base/hostfile/lockfile", true},
		{"dfs/internal/base/retry", "dfs/internal/net/cluster", false},
		{"dfs/internal/net/transport", "dfs/internal/net/mux", false},
		{"dfs/admin", "dfs/node", false},
		{"dfs/cmd/dfs", "dfs/internal/wire/blockpb", false},
		{"dfs/fs/internal/blockcache", "dfs/fuse", false},
		{"dfs/fuse/internal/dcache", "dfs/fs/layout", false},
		{"dfs/blockstore/raftstore/internal/raftnet", "github.com/hashicorp/raft", true},
	} {
		if got := wrong(c.from, c.pkg, false) == ""; got != c.allowed {
			t.Errorf("%s importing %s: allowed is %v", c.from, c.pkg, got)
		}
	}
	if wrong("dfs/fs", "dfs/blockstore/device", true) != "" || wrong("dfs/fs", "github.com/hashicorp/raft", true) == "" {
		t.Error("a test may assemble other layers, but may not import their libraries")
	}
}
