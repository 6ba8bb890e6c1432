package wizard

import (
	"cmp"
	"context"
	"os"
	"slices"
	"time"

	"dfs/admin"
	"dfs/cmd/dfs/cli/wizard/volume"
	"dfs/host/containers"
	"dfs/host/mountpoint"
	"dfs/host/setup"
	"dfs/host/systemd"
	"dfs/host/updatedb"
	"dfs/internal/auth/pki"
	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile/fstab"
	"dfs/internal/base/retry"
	"dfs/internal/client/config"
	"dfs/pool/report"
	"dfs/recovery/diskuse"
)

// standbyWait is how long the last status waits for the first standby. That of a new store takes a second or two.
const standbyWait = 10 * time.Second

// machine is what a round finds.
type machine struct {
	volumes  []*volume.Volume
	mounts   []mountpoint.State
	services []service // installed

	dockerSocket, updatedbFile string

	config    *config.Config // nil on a new machine
	role      pki.Role       // of the configuration
	isEnabled bool           // the node starts at boot
	cluster   *cluster       // nil unless the machine's node runs

	hasShownVolumes bool

	folders  []*diskuse.Dir // all of dfs, the root first; nil unless the files are too large for a new backup job
	leaveOut []string       // the paths of those folders that the new job leaves out
}

// cluster is what the leader says.
type cluster struct {
	*admin.Status
	pool      *admin.Pool     // also if it is not enabled
	spread    *spreadForecast // nil unless the pool could be spread
	notified  []admin.NotifyTarget
	snapshots []admin.Snapshot
}

func checkHost() error {
	switch dir := os.Getenv(config.Variable); {
	case os.Geteuid() != 0:
		return errors.New(errors.KindAccess, "setup needs root: run sudo dfs setup\nto try dfs without root, run: dfs dev ./mnt")
	case !systemd.Installed():
		return errors.New(errors.KindNotSupported, "setup needs systemd and its unit %s, which comes with the package or "+
			"with make install\nwithout them, start with: dfs init", systemd.Unit)
	case dir != "" && dir != config.SystemDir:
		return errors.New(errors.KindInvalid, "setup works on %s, and %s is %s: unset it, or start with dfs init",
			config.SystemDir, config.Variable, escape.ShellWord(dir))
	}
	return nil
}

func look(ctx context.Context) (m *machine, err error) {
	m = &machine{mounts: mountpoint.Inspect(mountpoint.Listed(ctx), nil)}
	if m.volumes, err = volume.List(ctx); err != nil {
		return nil, err
	}
	m.services = slices.DeleteFunc(slices.Clone(tieable), func(s service) bool { return !systemd.HasUnit(ctx, s.unit) })
	m.services = oneUnitEach(ctx, m.services)
	m.dockerSocket = containers.DockerSocket
	m.updatedbFile = updatedb.SystemFile
	if m.config, err = config.Load(config.SystemDir); errors.Is(err, errors.KindNotExist) {
		return m, nil
	} else if err != nil {
		return nil, err
	}
	credentials, err := pki.LoadCredentials(m.config.CredentialsDir())
	if err != nil {
		return nil, err
	}
	if m.role = credentials.Identity().Role; m.role != pki.RoleNode {
		return m, nil
	}
	m.isEnabled = systemd.IsEnabled(ctx, systemd.Unit)
	if err := checkStore(m.config.DataDir(), m.volumes); err != nil || !systemd.IsActive(ctx, systemd.Unit) {
		return m, err
	}
	m.cluster, err = askCluster(ctx, m.config)
	return m, setup.ExplainOutage(ctx, err, m.config)
}

// checkStore refuses the store of a node that only its owner can start.
func checkStore(data string, volumes []*volume.Volume) error {
	if err := fstab.CheckMounted(fstab.SystemFile, data); err != nil {
		return err
	}
	if state, _ := vault.At(data).State(); state == vault.Locked { // the node reports any error
		return errors.New(errors.KindAccess, "the store is locked: run dfs unlock, and then dfs setup again")
	}
	if setup.DataStateOf(data) != setup.DataEmpty {
		return nil
	}
	adopt := []string{"dfs", "node", "adopt"}
	for _, v := range volumes {
		if dir := onVolume(v, usedPoolDir); dir != "" {
			adopt = append(adopt, "--disk", dir)
		}
	}
	return errors.New(errors.KindNotExist, "this box has lost its store in %s; is that disk mounted? If it is new:\n"+
		"beside other boxes, run: dfs join --replace\non the only box, run: %s", escape.ShellWord(data), escape.ShellWords(adopt))
}

func askCluster(ctx context.Context, own *config.Config) (c *cluster, err error) {
	client, err := setup.Dial(ctx, own)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	c = new(cluster)
	if _, err = client.UpgradeStatus(ctx); err != nil { // it waits for a leader
		return nil, err
	}
	if c.pool, err = settledPool(ctx, client, own); err != nil {
		return nil, err
	}
	if c.Status, err = client.StatusWithLeader(ctx); err != nil {
		return nil, err
	}
	if c.Leader == nil {
		return nil, errors.New(errors.KindUnavailable, "%s", c.Summary())
	}
	if c.spread, err = forecastSpread(ctx, client, c.pool); err != nil {
		return nil, err
	}
	if c.snapshots, err = client.Snapshots(ctx); err != nil {
		return nil, err
	}
	c.notified, err = client.NotifyTargets(ctx)
	return c, err
}

// settledPool gives a new leader a moment to hear of the disks, and to build a first standby.
func settledPool(ctx context.Context, client *admin.Client, own *config.Config) (*admin.Pool, error) {
	const pause = 200 * time.Millisecond
	for began := time.Now(); ; {
		pool, err := setup.ListedPool(ctx, client, own)
		if err != nil {
			return nil, err
		}
		if !isSettling(pool) || time.Since(began) > standbyWait || retry.Sleep(ctx, pause) != nil {
			return pool, nil
		}
	}
}

func isSettling(pool *admin.Pool) bool {
	underWay := []report.StandbyState{report.StandbyBuilding, report.StandbyCatchingUp}
	return pool.Settling || pool.Standby != nil && slices.Contains(underWay, pool.Standby.State)
}

// settledStatus returns nil if there is none, because dfs status says why.
func settledStatus(ctx context.Context) *admin.Status {
	own, err := config.Load(config.SystemDir)
	if err != nil || !own.IsNode() {
		return nil
	}
	c, err := askCluster(ctx, own)
	if err != nil {
		return nil
	}
	return c.Status
}

// ownDisks returns the paths of the pool disks that this machine's node has already.
func (m *machine) ownDisks() (dirs []string) {
	if m.config == nil {
		return nil
	}
	dirs = m.config.Disks()
	if m.cluster != nil {
		if node := m.cluster.poolNode(m.config.ServerValue("id")); node != nil && len(node.Disks) > 0 {
			dirs = nil // the settings also list the disks that were forgotten
			for _, d := range node.Disks {
				dirs = append(dirs, d.Path)
			}
		}
	}
	return dirs
}

func (c *cluster) poolNode(id string) *admin.PoolNode {
	if i := slices.IndexFunc(c.pool.Nodes, func(n admin.PoolNode) bool { return n.ID == id }); i >= 0 {
		return &c.pool.Nodes[i]
	}
	return nil
}

// otherBoxesWithDisks counts the nodes but id that have pool disks.
func (c *cluster) otherBoxesWithDisks(id string) (count int) {
	for _, n := range c.pool.Nodes {
		if n.ID != id && len(n.Disks) > 0 {
			count++
		}
	}
	return count
}

// The situations of a round.

func (w *wizard) isFirstBox() bool { return w.config == nil && w.Token == nil }

func (w *wizard) wantedRole() pki.Role {
	if w.config == nil && w.Token != nil {
		return w.Token.Role
	}
	return cmp.Or(w.role, pki.RoleNode)
}

func (w *wizard) isBox() bool { return w.wantedRole() == pki.RoleNode }

func (w *wizard) isStopped() bool { return w.role == pki.RoleNode && w.cluster == nil }

// knowsCluster reports whether the round can tell what the cluster lacks.
func (w *wizard) knowsCluster() bool { return w.isFirstBox() || w.cluster != nil }

func (w *wizard) isLoneBox() bool {
	return w.isFirstBox() || w.cluster != nil && len(w.cluster.Nodes) == 1
}

func (w *wizard) hasPool() bool { return w.cluster != nil && w.cluster.pool.Enabled }

func (w *wizard) isEncrypted() bool { return isYes(w.Encrypt) || setup.IsEncrypted(w.config) }

func isYes(answer *bool) bool { return answer != nil && *answer }
