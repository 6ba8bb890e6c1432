package setup

import (
	"context"
	stderrors "errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"dfs/admin"
	"dfs/host/systemd"
	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile/fstab"
	"dfs/internal/base/hostfile/subdir"
	"dfs/internal/base/retry"
	"dfs/internal/client/config"
	"dfs/internal/net/cluster"
	"dfs/internal/space/diskspace"
	"dfs/node/storage"
	"dfs/pool/report"
)

// reportWait is how long a node that has started may take to report its disks.
const reportWait = 30 * time.Second

// DiskPaths makes the paths of pool disks absolute.
func DiskPaths(dirs []string) (paths []string, err error) {
	for _, dir := range dirs {
		if dir == "" { // an unset variable must not stand for the working directory
			return nil, errors.New(errors.KindInvalid, "the path of a disk is empty: give a directory, such as /srv/disk1")
		}
		if dir, err = filepath.Abs(dir); err != nil {
			return nil, err
		}
		paths = append(paths, dir)
	}
	return paths, nil
}

// checkDisks refuses pool disks with which the node could not start.
func (p plan) checkDisks(configDir string) error {
	for _, dir := range p.disks {
		if below, err := filepath.Rel(dir, p.data); err == nil && filepath.IsLocal(below) {
			return errors.New(errors.KindInvalid, "the pool disk %s would hold the data directory: give each a "+
				"directory of its own, such as --data %s --disk %s", dir, subdir.Store.In(dir), subdir.Pool.In(dir))
		}
		if err := systemd.CheckDiskPath(dir); err != nil && isService(configDir) {
			return err
		}
		if err := checkDiskNotInMemory(dir); err != nil && !p.allowsTmpfs {
			return err
		}
	}
	return storage.Check("", p.disks)
}

// checkDiskNotInMemory refuses a new pool disk in memory. It accepts one with a label, so that its data can move off.
// A directory that is missing has its own error, unless makeOnBlankDisk would make it.
func checkDiskNotInMemory(dir string) error {
	isMissing := !exists(dir) && !isOnBlankDisk(dir)
	if isMissing || !isInMemory(dir) || exists(filepath.Join(dir, diskLabelFile)) {
		return nil
	}
	return errors.New(errors.KindInvalid, "the pool disk %s is in memory, so its data would not survive a reboot: "+
		"give a directory on a disk; for a trial, add %s", escape.ShellWord(dir), TmpfsFlag)
}

// OnSystemDisk reports whether dir shares a file system with this machine's programs or their state.
func OnSystemDisk(dir string) bool {
	own, err := diskspace.ID(dir)
	return err == nil && slices.ContainsFunc([]string{"/", "/usr", "/var", "/var/lib"}, func(system string) bool {
		other, err := diskspace.ID(system)
		return err == nil && other == own
	})
}

// AddedDisk is the result of AddPoolDisk.
type AddedDisk struct {
	admin.AddedDisk
	OnSystemDisk bool // known only for a node on this machine
}

// NewDisk is a request for AddPoolDisk.
type NewDisk struct {
	Node     string // "": the node on this machine
	Dir      string
	MayAdmit bool // see vault.AdmitFlag
	// AllowTmpfs admits a directory in memory. One on another machine is not checked.
	AllowTmpfs bool
}

// addDiskFunc is admin.Client.AddDisk or AddOrAdmitDisk.
type addDiskFunc func(ctx context.Context, addr, dir string) (admin.AddedDisk, error)

// AddPoolDisk gives a directory to a running node.
func AddPoolDisk(ctx context.Context, client *admin.Client, target *config.Target, d NewDisk,
) (added AddedDisk, err error) {
	id, dir, add := d.Node, d.Dir, client.AddDisk
	if d.MayAdmit {
		add = client.AddOrAdmitDisk
	}
	paths, err := DiskPaths([]string{dir})
	if err != nil {
		return added, err
	}
	if c := target.Config; c != nil && c.IsNode() && (id == "" || id == c.ServerValue("id")) {
		if err := checkDiskNotInMemory(paths[0]); err != nil && !d.AllowTmpfs {
			return added, err
		}
		added.AddedDisk, err = nodeOf(c).addPoolDisk(ctx, add, paths[0])
		added.OnSystemDisk = err == nil && OnSystemDisk(paths[0])
		return added, err
	}
	addr, err := addressOf(ctx, client, target.Addrs, id)
	if err != nil {
		return added, err
	}
	if !filepath.IsAbs(dir) && !cluster.SameHost(addr) {
		return added, errors.New(errors.KindInvalid, "node %s is on another machine: give the disk's absolute path", id)
	}
	if cluster.SameHost(addr) {
		if err := checkDiskNotInMemory(paths[0]); err != nil && !d.AllowTmpfs {
			return added, err
		}
		makeOnBlankDisk(paths[0])
	}
	added.AddedDisk, err = add(ctx, addr, paths[0])
	added.OnSystemDisk = err == nil && cluster.SameHost(addr) && OnSystemDisk(paths[0])
	return added, err
}

// makeOnBlankDisk makes dir if its file system is empty, as /srv/disk1/.dfs-pool on the successor of a dead disk. The path
// of an unmounted disk is not made, because the file system below it has at least the mount point.
func makeOnBlankDisk(dir string) {
	if isOnBlankDisk(dir) {
		_ = os.MkdirAll(dir, 0o755) // the node reports a missing directory
	}
}

func isOnBlankDisk(dir string) bool {
	entries, err := os.ReadDir(fstab.MountPointOf(dir))
	return err == nil && !slices.ContainsFunc(entries, func(e os.DirEntry) bool { return e.Name() != "lost+found" })
}

func (n *Node) addPoolDisk(ctx context.Context, add addDiskFunc, dir string) (added admin.AddedDisk, err error) {
	makeOnBlankDisk(dir)
	if !n.Service {
		return add(ctx, n.Address, dir)
	}
	undo := func() error { return nil }
	if !systemd.OwnsDisk(dir) { // else the node may hold the disk's lock, and is the one to judge it
		if undo, err = n.adoptPoolDisk(ctx, dir); err != nil {
			return added, err
		}
	}
	_ = hide(subdir.Pool, dir) // each start of the node tries again, and logs a failure
	if err = systemd.ExposeDisk(ctx, dir); err == nil {
		added, err = add(ctx, n.Address, dir)
		if err == nil || ctx.Err() != nil || errors.Is(err, errors.KindUnavailable) || errors.Is(err, errors.KindTimeout) {
			return added, err // without a refusal, the node may have the disk
		}
	}
	return added, stderrors.Join(err, undo())
}

// adoptPoolDisk changes the owner only of a directory that is empty or a pool disk.
func (n *Node) adoptPoolDisk(ctx context.Context, dir string) (undo func() error, err error) {
	if err := storage.Check("", []string{dir}); err != nil {
		return nil, err
	}
	return systemd.AdoptDisk(ctx, dir, fstab.MountPointOf(dir))
}

// adoptListedDisks prepares the service for the disks that are new in its settings. A disk that the service has had
// before is left alone, because its empty mount point must stay closed to the node.
func (n *Node) adoptListedDisks(ctx context.Context) error {
	for _, dir := range slices.DeleteFunc(n.Config.Disks(), systemd.HasDisk) {
		if _, err := n.adoptPoolDisk(ctx, dir); err != nil {
			return err
		}
	}
	return nil
}

// addressOf finds the node id, or the only node on this machine if id is empty.
func addressOf(ctx context.Context, client *admin.Client, given []string, id string) (string, error) {
	if id == "" && len(given) == 1 && cluster.SameHost(given[0]) {
		return given[0], nil
	}
	pool, err := client.PoolStatus(ctx)
	if err != nil {
		return "", err
	}
	status, err := client.Status(ctx)
	if err != nil {
		return "", err
	}
	addrs := map[string]string{}
	for _, n := range pool.Nodes {
		addrs[n.ID] = n.Address
	}
	for _, n := range status.Nodes {
		addrs[n.ID] = n.Address
	}
	ids := strings.Join(slices.Sorted(maps.Keys(addrs)), ", ")
	local := slices.DeleteFunc(slices.Collect(maps.Values(addrs)), func(a string) bool { return !cluster.SameHost(a) })
	switch {
	case addrs[id] != "":
		return addrs[id], nil
	case id != "":
		return "", errors.New(errors.KindNotExist, "there is no node %q: the nodes are %s", id, ids)
	case len(local) == 1:
		return local[0], nil
	}
	return "", errors.New(errors.KindInvalid, "%d nodes have an address of this machine, and nothing was changed: "+
		"name one of %s with --node", len(local), ids)
}

// encryptNewDisks waits for the listed disks that the node is to encrypt. The node does that by itself, but would only
// log what prevents it, such as members that are still plain.
func (n *Node) encryptNewDisks(ctx context.Context, client *admin.Client) error {
	if !IsEncrypted(n.Config) {
		return nil
	}
	for _, dir := range n.Config.Disks() {
		if state, _ := vault.At(dir).State(); state != vault.Plain || exists(filepath.Join(dir, diskLabelFile)) {
			continue
		}
		if _, err := client.AddDisk(ctx, n.Address, dir); err != nil && !errors.Is(err, errors.KindExist) {
			return errors.New(errors.KindOf(err), "node %s runs, but without a disk: %w", n.ID, err)
		}
	}
	return nil
}

// AwaitDisks returns when the leader has heard from the node, which must be running. It fails if a disk is refused.
func (n *Node) AwaitDisks(ctx context.Context) error {
	client, err := dialAdmin(ctx, n.Config)
	if err != nil {
		return err
	}
	defer client.Close()
	if err := n.encryptNewDisks(ctx, client); err != nil {
		return err
	}
	for start := time.Now(); time.Since(start) < reportWait && retry.Sleep(ctx, membersPoll) == nil; {
		pool, err := ListedPool(ctx, client, n.Config)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(pool.Nodes, func(p admin.PoolNode) bool { return p.ID == n.ID && p.Up })
		if i < 0 {
			continue
		}
		for _, d := range pool.Nodes[i].Disks {
			if d.State == report.Refused {
				return errors.New(errors.KindForeign, "node %s runs, but without %s: %s", n.ID, d.Path, d.Problem)
			}
		}
		return nil
	}
	return errors.New(errors.KindTimeout, "node %s has not reported to the leader yet; its log says why", n.ID)
}

// listingWait is how long the leader may take to list a new node's disks, which it hears of one by one. It is short,
// because the settings also name forgotten disks, which never appear.
const listingWait = 3 * time.Second

// ListedPool returns the pool's status, once it has the disks of a node's configuration.
func ListedPool(ctx context.Context, client *admin.Client, own *config.Config) (*admin.Pool, error) {
	for began := time.Now(); ; {
		pool, err := client.PoolStatus(ctx)
		if err != nil || listsDisks(pool, own.ServerValue("id"), own.Disks()) {
			return pool, err
		}
		if time.Since(began) > listingWait || retry.Sleep(ctx, membersPoll) != nil {
			return pool, nil
		}
	}
}

func listsDisks(pool *admin.Pool, id string, dirs []string) bool {
	var listed []string
	if i := slices.IndexFunc(pool.Nodes, func(n admin.PoolNode) bool { return n.ID == id }); i >= 0 {
		for _, d := range pool.Nodes[i].Disks {
			listed = append(listed, d.Path)
		}
	}
	return !slices.ContainsFunc(dirs, func(dir string) bool { return !slices.Contains(listed, dir) })
}
