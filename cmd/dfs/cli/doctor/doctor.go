// Package doctor checks whether a machine and its cluster are fit for dfs, and says what to do where they are not.
// It changes nothing. Its only writes go to a nameless file on the data disk.
package doctor

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"dfs/admin"
	"dfs/fileserver/mounting"
	"dfs/host/containers"
	"dfs/host/household"
	"dfs/host/mountpoint"
	"dfs/host/setup"
	"dfs/internal/auth/vault"
	"dfs/internal/base/advice"
	"dfs/internal/base/escape"
	"dfs/internal/client/config"
)

// Level is the weight of a finding.
type Level string

// The levels.
const (
	OK      Level = "ok"
	Skipped Level = "skipped" // the check could not be made
	Warning Level = "warning" // dfs works, but slower or less safely than it could
	Problem Level = "problem" // something does not work
)

// Finding is one result of a check.
type Finding struct {
	Check string `json:"check"`
	Level Level  `json:"level"`
	Text  string `json:"text"`
	Next  string `json:"next,omitempty"` // what to do; set for every warning and problem
}

// Report is the result of all checks.
type Report struct {
	Findings []Finding `json:"findings"`
	Problems int       `json:"problems"`
	Warnings int       `json:"warnings"`
}

// Cluster is the part of admin.Client that the checks use.
type Cluster interface {
	Status(ctx context.Context) (*admin.Status, error)
	Probe(ctx context.Context, addr string) (admin.Probe, error)
}

// Subject is what is to be checked. Every field may be zero.
type Subject struct {
	Config     *config.Config
	ConfigErr  error // why the configuration cannot be read
	Cluster    Cluster
	ClusterErr error  // why there is no connection to a cluster that was named
	Data       string // a directory on the data disk; the default is that of a configured node
	Share      *household.Health
	Mounts     []mountpoint.State
	Overlaps   []mountpoint.Overlap
	Containers []containers.Use
	Plain      advice.Cluster // completes the suggested commands
}

// Run makes all checks.
func Run(ctx context.Context, s Subject) *Report {
	r := new(Report)
	configured := s.Data == "" && s.Config != nil
	if configured {
		s.Data = s.Config.DataDir()
	}
	m := machine{root: "/", isRoot: os.Geteuid() == 0, isNode: s.Config != nil && s.Config.IsNode()}
	m.checkKernel(r.check("kernel"))
	m.checkFUSE(r.check("fuse"))
	m.checkHelpers(r.check("helpers"))
	checkUnsent(r.check("unsent"), mounting.UnsentDirs())
	for _, state := range s.Mounts {
		checkMount(r.check("mounts"), state)
	}
	if len(s.Mounts) > 0 {
		m.checkUpdatedb(r.check("mounts"), setup.IsEncrypted(s.Config))
	}
	for _, overlap := range s.Overlaps {
		r.check("mounts").add(Warning, overlap.String(), mountpoint.OverlapAdvice)
	}
	checkContainers(ctx, r.check("containers"), s.Containers, s.Mounts, containers.DockerSocket)
	hasFailed := configured && s.Data != "" && checkStoreFailed(r.check("disk"), s.Config)
	isVault := !hasFailed && checkDataDir(ctx, r.check("disk"), s.Data, configured)
	if isVault || setup.IsEncrypted(s.Config) {
		checkCipher(r.check("encryption"), vault.LacksAES())
		m.checkSwap(r.check("encryption"))
	}
	checkTimeSync(r.check("clock"))
	checkConfig(r, s, time.Now())
	checkShare(r.check("share"), s.Share, time.Now())
	checkCluster(ctx, r, s)
	for i := range r.Findings {
		f := &r.Findings[i]
		f.Text = s.Plain.Complete(f.Text)
		f.Next = s.Plain.Complete(f.Next)
	}
	return r
}

// check adds the findings of one check to a report.
type check struct {
	report *Report
	name   string
}

func (r *Report) check(name string) check { return check{r, name} }

func (c check) ok(format string, args ...any) { c.add(OK, fmt.Sprintf(format, args...), "") }

func (c check) add(level Level, text, next string) {
	r := c.report
	r.Findings = append(r.Findings, Finding{Check: c.name, Level: level, Text: text, Next: next})
	switch level {
	case Problem:
		r.Problems++
	case Warning:
		r.Warnings++
	}
}

// String returns the findings as printable text.
func (r *Report) String() string {
	line := func(s string) string { return strings.ReplaceAll(escape.Text(s), "\n", `\n`) }
	var text strings.Builder
	for _, f := range r.Findings {
		fmt.Fprintf(&text, "%-8s %-12s %s\n", f.Level, f.Check, line(f.Text))
		if f.Next != "" {
			fmt.Fprintf(&text, "%21s Next: %s\n", "", line(f.Next))
		}
	}
	return text.String()
}

// Summary counts the problems and the warnings.
func (r *Report) Summary() string {
	count := func(n int, noun string) string {
		if n == 1 {
			return "1 " + noun
		}
		return fmt.Sprintf("%d %ss", n, noun)
	}
	return count(r.Problems, "problem") + ", " + count(r.Warnings, "warning")
}

// rounded keeps three digits of a duration.
func rounded(d time.Duration) time.Duration {
	unit := time.Duration(1)
	for d.Abs()/unit >= 1000 {
		unit *= 10
	}
	return d.Round(unit)
}
