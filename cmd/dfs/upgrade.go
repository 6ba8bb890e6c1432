package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/internal/base/escape"
)

func newUpgradeCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "upgrade", Short: "show and finish an upgrade of the cluster",
		Long: `Upgrade one machine at a time. Once every node and every full mount supports them, the cluster activates
the features catalog, snapshots and revival by itself.`,
		Example: "  dfs upgrade status\n  dfs upgrade finish",
	}
	wait := leaderGroup(c)
	asJSON := c.PersistentFlags().Bool("json", false, "print the status as JSON")
	c.AddCommand(
		operate(&cobra.Command{
			Use: "status [CLUSTER]", Short: "list the versions of nodes and mounts, and the active features",
			Example: "  dfs upgrade status 127.0.0.1:7470\n  dfs upgrade status --json | jq .blockers",
		}, 0, wait, query(asJSON, (*admin.Client).UpgradeStatus, (*operator).printUpgrade)),
		newUpgradeFinishCommand(wait, asJSON))
	return c
}

func newUpgradeFinishCommand(wait *time.Duration, asJSON *bool) *cobra.Command {
	c := &cobra.Command{
		Use: "finish [CLUSTER]", Short: "activate the pending features without waiting for absent mounts",
		Long: `The cluster activates the features catalog, snapshots and revival by itself, but waits for absent mounts.
This command ends their sessions instead. Every member and every other session must support the features;
otherwise nothing changes.`,
		Example: "  dfs upgrade finish 127.0.0.1:7470",
	}
	c.Flags().Bool("revival", false, "has no effect, because revival is always included")
	return operate(c, 0, wait, query(asJSON, (*admin.Client).FinishUpgrade, (*operator).printUpgrade))
}

func (o *operator) printUpgrade(s *admin.UpgradeStatus) {
	rows := []string{"KIND\tNAME\tVERSION\tSUPPORTS"}
	addRows := func(kind string, list []admin.Participant) {
		for _, p := range list {
			supports := featureList(p.Features)
			if p.Version == "" {
				supports = "?"
			}
			rows = append(rows, fmt.Sprintf("%s\t%s\t%s\t%s",
				kind, escape.Line(p.Name), escape.Line(cmp.Or(p.Version, "no answer")), supports))
		}
	}
	addRows("node", s.Nodes)
	addRows("session", s.Sessions)
	for _, c := range s.ThinClients {
		rows = append(rows, fmt.Sprintf("thin\t%s\t%s\t-",
			escape.Line(c.Name), escape.Line(cmp.Or(c.Version, "unknown"))))
	}
	o.printTable(rows)
	o.printf("\nactive features: %s\n", featureList(s.Active))
	switch {
	case len(s.Pending) == 0 && versionsDiffer(s):
		o.printf("the upgrade is finished, but the versions above differ: a node or mount runs its old binary until it restarts\n")
	case len(s.Pending) == 0:
		o.printf("the upgrade is finished\n")
	case len(s.Blockers) == 0:
		o.printf("ready to activate %s, which the cluster does by itself\n", featureList(s.Pending))
	default:
		o.printf("not ready to activate %s:\n", featureList(s.Pending))
		for _, blocker := range s.Blockers {
			o.printf("  %s\n", blocker)
		}
	}
}

func versionsDiffer(s *admin.UpgradeStatus) bool {
	versions := map[string]bool{}
	for _, p := range slices.Concat(s.Nodes, s.Sessions) {
		if p.Version != "" {
			versions[p.Version] = true
		}
	}
	for _, c := range s.ThinClients {
		versions[c.Version] = true
	}
	return len(versions) > 1
}

func featureList(names []string) string { return cmp.Or(strings.Join(names, ", "), "none") }
