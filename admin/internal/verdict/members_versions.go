package verdict

import "dfs/internal/base/version"

// versionFaults names the members that are too old for another one. A node checks the others at its start, but an old
// release that starts later does not.
func versionFaults(f *Figures) (faults []Warning) {
	program := func(n Node) version.Program { return version.Program{Name: "node " + n.ID, Version: n.Details.Version} }
	members := f.Members.Replying()
	for _, n := range members {
		for _, other := range members {
			if c := version.Compare(program(n), program(other)); c != nil && c.Older == program(n) {
				faults = append(faults, Warning{Kind: FaultNode, Node: n.ID, Subject: "version", Cause: c.Cause, Next: c.Next})
				break
			}
		}
	}
	return faults
}
