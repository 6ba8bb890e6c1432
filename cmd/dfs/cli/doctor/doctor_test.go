package doctor

import (
	"context"
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dfs/admin"
	"dfs/blockstore/raftstore"
	"dfs/internal/auth/pki"
)

// want runs a check, and looks for a finding of the level with the words.
func want(t *testing.T, level Level, words string, run func(check)) {
	t.Helper()
	r, found := new(Report), false
	run(r.check("test"))
	for _, f := range r.Findings {
		found = found || f.Level == level && strings.Contains(f.Text+" "+f.Next, words)
		if (f.Level == Warning || f.Level == Problem) && f.Next == "" {
			t.Errorf("%q does not say what to do", f.Text)
		}
	}
	if !found {
		t.Errorf("no %s with %q in:\n%s", level, words, r)
	}
}

func machineWith(t *testing.T, files map[string]string) machine {
	m := machine{root: t.TempDir(), isRoot: true}
	for name, text := range files {
		if err := os.MkdirAll(filepath.Dir(m.path(name)), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(m.path(name), []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return m
}

func TestMachine(t *testing.T) {
	for release, level := range map[string]Level{"5.4.0-1": Problem, "5.13": Problem, "5.14": Warning, "6.8.1": Warning, "6.12.1": OK, "7.0": OK, "x": Skipped} {
		want(t, level, release, machineWith(t, map[string]string{"proc/sys/kernel/osrelease": release + "\n"}).checkKernel)
	}
	bare := machineWith(t, map[string]string{"sbin/mount.dfs": ""})
	want(t, Problem, "modprobe fuse", bare.checkFUSE)
	want(t, Warning, "lacks mount.fuse.dfs,", bare.checkHelpers)
	bare.isNode = true
	want(t, Warning, "modprobe fuse", bare.checkFUSE)
	container := machineWith(t, map[string]string{"dev/fuse": "", "proc/self/status": "Name:\tdfs\nCapEff:\t00000000a80425fb\n"})
	want(t, Problem, "--cap-add SYS_ADMIN", container.checkFUSE)
	container.isRoot = false
	t.Setenv("PATH", container.root)
	want(t, Problem, "install the package fuse3", container.checkFUSE)
}

func TestDisk(t *testing.T) {
	dir := t.TempDir()
	want(t, Problem, "does not exist", func(c check) { checkDisk(t.Context(), c, filepath.Join(dir, "missing")) })
	times, err := timeSyncs(t.Context(), dir)
	if left, _ := os.ReadDir(dir); err != nil || len(times) == 0 || len(left) > 0 {
		t.Errorf("%d syncs left %v: %v", len(times), left, err)
	}
	for median, level := range map[time.Duration]Level{time.Millisecond: OK, 30 * time.Millisecond: Warning, time.Second: Problem} {
		want(t, level, "takes "+median.String(), func(c check) { judgeSyncs(c, dir, []time.Duration{time.Minute, 1, median}) })
	}
}

func TestCertificateDates(t *testing.T) {
	issued, day := time.Now(), 24*time.Hour
	cert := &x509.Certificate{NotBefore: issued.Add(-pki.Backdating), NotAfter: issued.Add(365 * day)}
	for age, level := range map[time.Duration]Level{-40 * day: Problem, 200 * day: OK, 340 * day: Warning, 366 * day: Problem} {
		want(t, level, "it", func(c check) { judgeDates(c, "it", cert, issued.Add(age), "renew") })
	}
}

// fakeCluster has a node for each probe, whose id is its address.
type fakeCluster map[string]admin.Probe

func (f fakeCluster) Probe(_ context.Context, addr string) (admin.Probe, error) { return f[addr], nil }

func (f fakeCluster) Status(context.Context) (*admin.Status, error) {
	link := raftstore.PeerStats{Node: "far"}
	link.RoundTrip.Counts[17] = 1
	s := &admin.Status{Verdict: admin.Degraded, Nodes: []admin.Node{{ID: "gone", Error: "refused"}},
		Leader:   &raftstore.Status{Node: "late", Stats: &raftstore.Stats{Peers: []raftstore.PeerStats{link}}},
		Warnings: []admin.Warning{{Kind: admin.WarnSlowDisk, Cause: "a slow disk", Next: "replace it"}}}
	for id := range f {
		s.Nodes = append(s.Nodes, admin.Node{ID: id, Address: id, Details: new(raftstore.Status)})
	}
	return s, nil
}

func TestCluster(t *testing.T) {
	cluster := fakeCluster{"late": {ClockOffset: new(-time.Minute)},
		"far": {RoundTrip: 4 * time.Second, ClockOffset: new(2 * time.Second)}}
	for words, level := range map[string]Level{
		"degraded": Problem, "a slow disk": Warning, "cannot use node gone": Problem, "this machine to node far takes 4s": Warning,
		"node late to node far": Warning, "node late is 1m0s behind": Warning, "node far is within 4s": OK,
	} {
		want(t, level, words, func(c check) { checkCluster(t.Context(), c.report, Subject{Cluster: cluster}) })
	}
}
