package verdict

import (
	"fmt"
	"slices"
	"strings"

	"dfs/internal/base/escape"
	"dfs/internal/pool/report"
)

func (p pool) isStoreOld() bool { return report.IsStoreOld(p.Pool) }

// oldStore returns the fault of a store that is older than the pool's disks.
func oldStore(f *Figures) []Warning {
	p := poolOf(f)
	if p.Pool == nil { // the store may be from before dfs pool enable
		p.Pool = &report.Pool{Nodes: f.PoolNodes, Safety: report.Safety{NewerDisk: f.NewerDisk}}
	}
	if !p.isStoreOld() {
		return nil
	}
	fault := Warning{Kind: FaultOldStore, Cause: report.OldStore, Next: p.oldStoreRemedy()}
	for _, n := range p.Nodes {
		if i := slices.IndexFunc(n.Disks, func(d report.Disk) bool { return d.ID == p.Safety.NewerDisk }); i >= 0 {
			fault.Node = n.ID
			fault.Cause += fmt.Sprintf(" (first found on %s of node %s)", escape.ShellWord(n.Disks[i].Path), n.ID)
		}
	}
	if !p.MissesOldStore {
		fault.Cause += ", so the files are read-only"
	}
	return []Warning{fault}
}

func (p pool) oldStoreRemedy() string {
	goOn := "run " + p.dfs.Line("pool resume --accept-old-store")
	if !p.Enabled {
		goOn = "enable the pool again, and " + goOn
	}
	remedy := "if a newer store exists, stop all nodes and put that store back; "
	if len(p.members) == 1 {
		remedy += "if a pool disk has a newer standby, stop the node, move the store aside, and take the standby " +
			"with dfs node adopt; "
	}
	remedy += "to go on with this store, " + goOn + ", which makes the files writable again, and erases that data and any newer standby permanently"
	if nodes := p.unguardedNodes(); len(nodes) > 0 {
		return fmt.Sprintf("upgrade the nodes whose release would not keep that data (%s); then, %s", strings.Join(nodes, ", "), remedy)
	}
	return remedy
}

// unguardedNodes returns the nodes whose release does not notice an old store. An older leader says nothing of the others.
func (p pool) unguardedNodes() (nodes []string) {
	if p.MissesOldStore {
		return []string{p.leader}
	}
	for _, n := range p.Nodes {
		if n.MissesOldStore && len(n.Disks) > 0 {
			nodes = append(nodes, n.ID)
		}
	}
	return nodes
}

func (p pool) unguarded() (warnings []Warning) {
	harm := "would erase newer files if the store were rolled back"
	if p.hasWholeStandby() {
		harm += ", and erases data that the store's standby may still point to"
	}
	for _, node := range p.unguardedNodes() {
		warnings = append(warnings, Warning{Kind: WarnUnguarded, Node: node, Next: "upgrade node " + node,
			Cause: "node " + node + " runs an older release, which " + harm})
	}
	return warnings
}
