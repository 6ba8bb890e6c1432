package setup

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"strings"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/host/systemd"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile/subdir"
	"dfs/internal/base/parse"
	"dfs/internal/client/config"
	"dfs/internal/client/enrol"
)

// NodeOptions describes a new node. Every empty field has a default.
type NodeOptions struct {
	ConfigDir         string
	ID                string
	Listen, Advertise string
	Data              string
	// Disks are the absolute paths of pool disks.
	Disks []string
	// CapacityDrop, if set, is called by Join before it starts a node that lowers the capacity.
	CapacityDrop func(CapacityDrop)
	// AvoidLeading is the setting avoid-leading.
	AvoidLeading bool
	// NoStart leaves the service stopped.
	NoStart bool
	// Replace lets a joining node succeed the lost member that has its id or its address.
	Replace bool
	// ShowRecoveryKey, if set, makes Init found an encrypted cluster. It gets the key before anything depends on that.
	ShowRecoveryKey func(key string) error
	// Recipient, if set, is the public half of that key. Init then makes and shows none.
	Recipient string
	// AllowUnencrypted admits the directories that dfs cannot encrypt to an encrypted cluster.
	AllowUnencrypted bool
	// AllowTmpfs admits a new data directory and new pool disks that lie in memory.
	AllowTmpfs bool
}

// Node is a node whose configuration is in place.
type Node struct {
	Config            *config.Config
	ID, Address, Data string
	// Service is set if systemd runs the node, and Started if it has been told to.
	Service, Started bool
	// Resumed is set if an earlier command wrote the configuration.
	Resumed bool
	// Replaces is NodeOptions.Replace.
	Replaces bool
}

// nodeOf describes the node of a configuration.
func nodeOf(c *config.Config) *Node {
	return &Node{Config: c, ID: c.ServerValue("id"), Data: c.DataDir(), Service: isService(c.Dir),
		Address: cmp.Or(c.ServerValue("advertise"), c.ServerValue("listen"))}
}

// isService reports whether systemd runs the node of a configuration directory.
func isService(configDir string) bool { return configDir == config.SystemDir && systemd.Installed() }

// StartCommand returns the command line that starts the node.
func (n *Node) StartCommand() string {
	if n.Service {
		return "systemctl enable --now " + systemd.Unit
	}
	return "dfs server --config " + escape.ShellWord(n.Config.Dir)
}

// handOver gives a service its directories, and starts it unless noStart is set. It may be repeated.
func (n *Node) handOver(ctx context.Context, noStart bool) error {
	if !n.Service {
		return nil
	}
	err := systemd.AdoptNode(ctx, n.Data)
	if err == nil {
		err = n.adoptListedDisks(ctx)
	}
	if err == nil && !noStart {
		err = systemd.StartNode(ctx)
		n.Started = err == nil
	}
	if err != nil {
		return errors.New(errors.KindOf(err), "%w\nthe configuration is in %s; when the cause is fixed, repeat this command", err, n.Config.Dir)
	}
	return nil
}

// plan is a NodeOptions with its defaults filled in.
type plan struct {
	addresses
	id, data string
	disks    []string
	storage  bool
	// extra has the settings that most nodes leave at their defaults.
	extra []config.Setting
	// isConfigured is set for a node that keeps its configuration, and so takes no --data.
	isConfigured bool
	allowsTmpfs  bool
}

// makePlan fills in the defaults of opt, and checks what it can without the data directory's content.
func makePlan(ctx context.Context, opt NodeOptions, configDir string, members []string) (p plan, err error) {
	p.id, p.disks = cmp.Or(opt.ID, enrol.HostName()), opt.Disks
	p.allowsTmpfs = opt.AllowTmpfs
	if opt.AvoidLeading {
		p.extra = append(p.extra, config.Setting{Key: "avoid-leading", Value: "true"})
	}
	if p.addresses, err = chooseAddresses(ctx, opt.Listen, opt.Advertise, members); err != nil {
		return p, err
	}
	names := raftstore.Options{ID: blockstore.NodeID(p.id), Advertise: p.advertise}
	if err := names.CheckNames(); err != nil {
		return p, err
	}
	if err := p.checkAdvertised(ctx); err != nil {
		return p, err
	}
	if p.data, err = filepath.Abs(cmp.Or(opt.Data, defaultDataDir(configDir))); err != nil {
		return p, err
	}
	if below, err := filepath.Rel(p.data, configDir); err == nil && filepath.IsLocal(below) {
		return p, errors.New(errors.KindInvalid, "the data directory %s would hold the configuration: "+
			"give the node a directory of its own, such as --data %s", p.data, filepath.Join(configDir, "data"))
	}
	return p, nil
}

// prepare makes sure that the node could start, and creates its data directory.
func (p plan) prepare(configDir string) error {
	if isService(configDir) {
		if err := systemd.CheckDataDir(p.data); err != nil {
			return err
		}
	}
	if err := p.checkDisks(configDir); err != nil {
		return err
	}
	if err := p.checkFree(); err != nil {
		return err
	}
	if err := checkNotInMemory(p.data); err != nil && !p.allowsTmpfs {
		return err
	}
	return makeDataDir(p.data)
}

func (p plan) settings() []config.Setting {
	settings := []config.Setting{{Key: "id", Value: p.id}, {Key: "listen", Value: p.listen},
		{Key: "advertise", Value: p.advertise}, {Key: "data", Value: p.data}}
	if p.storage {
		settings = append(settings, config.Setting{Key: "storage", Value: "true"})
	}
	for _, dir := range p.disks {
		settings = append(settings, config.Setting{Key: "disk", Value: dir})
	}
	return append(settings, p.extra...)
}

// matches reports whether opt asks for nothing other than what the node has.
func (n *Node) matches(opt NodeOptions) bool {
	data, _ := filepath.Abs(cmp.Or(opt.Data, n.Data)) // "" after an error
	listen, _ := parse.ListenAddress(opt.Listen)
	advertise, _ := parse.Address(opt.Advertise)
	return cmp.Or(opt.ID, n.ID) == n.ID && subdir.Store.Follow(data) == n.Data &&
		(!opt.AvoidLeading || strings.EqualFold(n.Config.ServerValue("avoid-leading"), "true")) &&
		!slices.ContainsFunc(opt.Disks, func(dir string) bool { return !slices.Contains(n.Config.Disks(), dir) }) &&
		(opt.Listen == "" || parse.SameAddress(listen, n.Config.ServerValue("listen"))) &&
		(opt.Advertise == "" || parse.SameAddress(advertise, n.Address))
}
