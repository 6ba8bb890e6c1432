package main

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/host/setup"
	"dfs/internal/auth/vault"
	"dfs/internal/base/escape"
)

// encryptionWarningKinds are the warnings of dfs status that dfs encryption status repeats.
var encryptionWarningKinds = []admin.WarningKind{
	admin.WarnUnencrypted, admin.WarnWrap, admin.WarnNoUnlocker, admin.WarnKeyChange, admin.WarnKeyUpkeep,
	admin.WarnNonMember, admin.WarnBypassed,
}

// encryptionReport is the output of dfs encryption status.
type encryptionReport struct {
	Enabled bool `json:"enabled"`
	*admin.Encryption
	HasLeader bool            `json:"has_leader"` // if not, the pool disks are missing
	Warnings  []admin.Warning `json:"warnings,omitempty"`
}

func newEncryptionStatusCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "status [CLUSTER]", Short: "list each store and pool disk: encrypted or not, locked or not, and who unlocks it",
		Long: `Show how members unlock, the public half of the recovery key, each store and pool disk, and what is left to do.

The command needs no leader, but only a leader knows the pool disks. A locked member describes its store only on its
own machine. The exit code is 3 if no member runs.`,
		Example: "  dfs encryption status\n  dfs encryption status --json | jq -r .recovery",
	}
	asJSON := c.Flags().Bool("json", false, "print JSON")
	return operate(c, 0, nil, func(ctx context.Context, o *operator) error {
		s, err := o.client.StatusWithEncryption(ctx)
		if err != nil {
			return err
		}
		if s.Encryption == nil && !slices.ContainsFunc(s.Nodes, func(n admin.Node) bool { return n.Details != nil }) {
			return s.Err()
		}
		setup.AddLocalEncryption(s, o.target.Config)
		if *asJSON {
			return o.printJSON(encryptionReportOf(s))
		}
		o.printEncryption(encryptionReportOf(s))
		return nil
	})
}

func encryptionReportOf(s *admin.Status) encryptionReport {
	r := encryptionReport{Enabled: s.Encryption != nil, Encryption: s.Encryption, HasLeader: s.Leader != nil}
	if !r.Enabled {
		return r
	}
	if s.Verdict == admin.Down {
		r.Warnings = append(r.Warnings, admin.Warning{Kind: admin.FaultNode, Cause: s.Cause, Next: s.Next})
	}
	for _, fault := range s.Faults {
		if slices.ContainsFunc(r.Directories, func(d admin.Directory) bool { return isAboutLocked(fault, d) }) {
			r.Warnings = append(r.Warnings, fault)
		}
	}
	for _, w := range s.Warnings {
		if slices.Contains(encryptionWarningKinds, w.Kind) {
			r.Warnings = append(r.Warnings, w)
		}
	}
	r.Warnings = append(r.Warnings, unconfirmedWraps(s.Encryption)...)
	return r
}

// unconfirmedWraps warns of each absent or locked directory that may have missed a change of the recovery key.
// dfs status omits these warnings, because it reports the node or disk already.
func unconfirmedWraps(e *admin.Encryption) (warnings []admin.Warning) {
	if e.DisksUnknown {
		warnings = append(warnings, admin.Warning{Kind: admin.WarnWrap, Cause: "the leader has not reported the pool disks, " +
			"so they are not listed", Next: "repeat this command, and keep any earlier recovery key until it lists them"})
	}
	for _, d := range e.Directories {
		needsNoKey := d.Encryption == string(vault.Plain) || d.Encryption == string(vault.Admitted)
		hasCurrentKey := d.Recovery != "" && d.Recovery == e.Recovery
		if needsNoKey || hasCurrentKey || d.State == string(vault.Unlocked) {
			continue
		}
		name := "the store"
		if d.Disk != "" {
			name = "disk " + d.Disk
		}
		warnings = append(warnings, admin.Warning{Kind: admin.WarnWrap, Node: d.Node, Subject: d.Disk,
			Cause: "the current recovery key is not known to open " + name + " of node " + cmp.Or(d.Node, d.Address),
			Next:  "keep any earlier recovery key until that directory is back and unlocked"})
	}
	return warnings
}

// isAboutLocked reports whether d is locked, and the fault says so.
func isAboutLocked(fault admin.Warning, d admin.Directory) bool {
	subject := cmp.Or(d.Disk, string(admin.StateLocked))
	return d.State == string(vault.Locked) && fault.Node == d.Node && fault.Subject == subject
}

func (o *operator) printEncryption(r encryptionReport) {
	if !r.Enabled {
		o.printf("this cluster is not encrypted; to begin, see: dfs encryption enable --help\n")
		return
	}
	table("NODE\tDIRECTORY\tSTATE\tCAN BE UNLOCKED BY", func(d admin.Directory) string {
		name := "store"
		if d.Disk != "" {
			name = "disk " + d.Disk + " at " + escape.Name(d.Path)
		}
		return strings.Join([]string{cmp.Or(d.Node, d.Address), name, d.StateText(), cmp.Or(r.Openers(d), "-")}, "\t")
	})(o, r.Directories)
	o.printf("\n%s\n", encryptionSummary(r.Encryption))
	if r.Mode != "" {
		o.printf("mode: %s; public half of the recovery key: %s\n", r.Mode, r.Recovery)
	}
	if !r.HasLeader {
		o.printf("pool disks are not listed, because there is no leader\n")
	}
	if len(r.Unlocks) > 0 {
		last := r.Unlocks[0]
		o.printf("last unlock: node %s by %s, from %s, at %s\n", last.Node, last.By, last.From, jobTime(last.Time))
	}
	for _, note := range r.Notes {
		o.printf("note: %s. Next: %s\n", note.Cause, note.Next)
	}
	for _, w := range r.Warnings {
		o.printf("warning: %s. Next: %s\n", w.Cause, w.Next)
	}
}

// encryptionSummary is the line that dfs status has too.
func encryptionSummary(e *admin.Encryption) string {
	has := func(state vault.State) bool {
		return slices.ContainsFunc(e.Directories, func(d admin.Directory) bool { return d.Encryption == string(state) })
	}
	text := "encrypted at rest"
	switch {
	case has(vault.Plain):
		return "encryption is enabled, but the conversion is not finished"
	case has(""), e.DisksUnknown: // a directory that is not reported may be plain
		text = "encryption is enabled"
	case has(vault.Admitted):
		text += ", in part not by dfs"
	}
	stores := slices.DeleteFunc(slices.Clone(e.Directories), func(d admin.Directory) bool { return d.Disk != "" })
	switch {
	case e.Mode == admin.ModeManual || e.Mode == admin.ModePeers && len(stores) == 1:
		text += "; after a power cut, it needs dfs unlock"
	case e.Mode == admin.ModePeers:
		text += "; the members unlock each other"
	}
	return text
}
