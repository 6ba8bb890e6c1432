package main

import (
	"maps"
	"slices"
	"strings"

	"dfs/admin"
	"dfs/internal/base/escape"
	"dfs/internal/base/version"
)

// printVersions says which dfs the nodes run. It names the nodes only if their versions differ.
func (o *operator) printVersions(s *admin.Status) {
	byNode := nodeVersions(s)
	nodesOf := map[string][]string{}
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		nodesOf[byNode[node]] = append(nodesOf[byNode[node]], node)
	}
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(nodesOf)) {
		if len(nodesOf) > 1 {
			name += " on " + strings.Join(nodesOf[name], ", ")
		}
		parts = append(parts, escape.Line(name))
	}
	if len(parts) > 0 {
		o.printf("version: %s\n", strings.Join(parts, "; "))
	}
}

// nodeVersions returns the version of each member that replies, and of each storage node that is up.
func nodeVersions(s *admin.Status) map[string]string {
	versions := map[string]string{}
	if s.Pool != nil {
		for _, n := range s.Pool.Nodes {
			if n.Up && n.Version != "" {
				versions[n.ID] = n.Version
			}
		}
	}
	for _, n := range s.Nodes {
		if n.Details != nil {
			versions[n.ID] = version.OfPeer(n.Details.Version)
		}
	}
	return versions
}
