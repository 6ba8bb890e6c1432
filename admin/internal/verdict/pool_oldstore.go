package verdict

import (
	"fmt"
	"slices"

	"dfs/internal/base/escape"
	"dfs/pool/report"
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
	if p.adoptCommand() != "" {
		fault.Cause += ", and a standby has the newer files, so the files cannot be read"
	} else {
		fault.Cause += ", so the files are read-only"
	}
	return []Warning{fault}
}

// adoptCommand returns "" unless a standby is newer than the store.
func (p pool) adoptCommand() string {
	if p.Standby == nil {
		return ""
	}
	return escape.Line(p.Standby.AdoptCommand)
}

func (p pool) oldStoreRemedy() string {
	if adopt := p.adoptCommand(); adopt != "" {
		return "on node " + p.leader + ", run: " + adopt
	}
	goOn := "run " + p.dfs.Line("pool resume --accept-old-store")
	if !p.Enabled {
		goOn = "enable the pool again, and " + goOn
	}
	remedy := "if a newer store exists, stop all nodes and put that store back; "
	if len(p.members) == 1 && p.lacksDisks() {
		remedy += "first bring back each pool disk that does not work, because it may have a newer standby; "
	}
	remedy += "to go on with this store, " + goOn + ", which makes the files writable again, and erases that data and any newer standby permanently"
	return remedy
}
