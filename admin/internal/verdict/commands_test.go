package verdict

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"dfs/internal/client/backupjob"
	"dfs/internal/vocab/quota"
	"dfs/internal/wire/snapshotpb"
	"dfs/internal/wire/watchpb"
	"dfs/pool/report"
)

func TestLine(t *testing.T) {
	for want, c := range map[string]Commands{
		"dfs snapshot rm -c a:1,b:1 s":       {Seeds: []string{"a:1", "b:1"}},
		"dfs snapshot rm -c '[::1]:1,b:1' s": {Seeds: []string{"[::1]:1", "b:1"}},
		"dfs snapshot rm s":                  {Seeds: []string{"a:1"}, TLS: true},
	} {
		if got := c.Line("snapshot rm", "s"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// troubledServices has the conditions that the tables of cases lack.
func troubledServices() *Figures {
	b := newTwoBoxes()
	b.fillStore(1, held{size: 60})
	b.Holdings.Holders[0].Temporary = true
	b.Snapshots.UnfinishedBackup = &snapshotpb.Backup{DirectoryId: "0123abcd"}
	b.Watch.Failing = []*watchpb.Target{{Id: "3fa9"}}
	b.Watch.UnreadableAccounts = []*watchpb.UnreadableAccount{{Name: "photos"}}
	b.Quotas = []quota.Report{{UsedFiles: 9, LimitFiles: 9}, {Path: "/a", UsedFiles: 9, LimitFiles: 9}}
	b.BackupJobs = []backupjob.Job{{Node: "a", Error: "no route"}}
	b.Pool.Nodes[0].Disks[0].State = report.Refused
	return b.Figures
}

// allFigures returns every case of this package's tests.
func allFigures() []*Figures {
	staleAddress := healthyReports("a", "b", "c")
	staleAddress["c:2"], staleAddress["c:1"].Leader = staleAddress["c:1"], ""
	delete(staleAddress, "c:1")
	withoutHoldings := newTwoBoxes()
	withoutHoldings.fillStore(100)
	withoutHoldings.Holdings = nil
	all := []*Figures{troubledServices(), staleAddress.figures(), withoutHoldings.Figures, healthyReports("a", "b").figures()}
	for _, c := range verdictCases {
		all = append(all, figuresWithStats(c.change))
	}
	for _, c := range warningCases {
		all = append(all, figuresWithStats(c.change))
	}
	for _, c := range poolVerdictCases {
		p := newPooledCluster()
		c.change(p)
		all = append(all, p.figures())
	}
	for _, c := range spaceCases {
		b := newTwoBoxes()
		c.change(b)
		all = append(all, b.Figures)
	}
	return all
}

func allAdvice(f *Figures) string {
	j := Judge(f, time.Now())
	steps := []string{j.Next}
	for _, w := range slices.Concat(j.Faults, j.Shortages, j.Warnings) {
		steps = append(steps, w.Next)
	}
	return strings.Join(steps, "\n")
}

func TestAdviceNamesTheCluster(t *testing.T) {
	command := regexp.MustCompile(`(?m)\bdfs .*?(, |; |\)| && |$)`)
	namesCluster := regexp.MustCompile(` -c SEEDS\b|^dfs node move SEEDS`)
	// These are mentioned in a sentence, and the reader supplies the arguments.
	mention := regexp.MustCompile(`^dfs (node replace(; |$)|node move there|node \w+ --help|backup again|status afterwards|` +
		`backup job add on|wrote it)`)
	aboutMembers := regexp.MustCompile(`^dfs (node add |node replace [^;]|status --wait-healthy)`)
	for _, f := range allFigures() {
		f.Commands = Commands{Seeds: []string{"SEEDS"}}
		for _, line := range command.FindAllString(allAdvice(f), -1) {
			if !namesCluster.MatchString(line) && !mention.MatchString(line) {
				t.Errorf("on a plain cluster: %q", line)
			}
		}
		f.Commands.TLS = true
		for _, line := range command.FindAllString(allAdvice(f), -1) {
			if strings.Contains(line, " -c SEEDS") != aboutMembers.MatchString(line) {
				t.Errorf("with TLS: %q", line)
			}
		}
	}
}

// A lone box with a dead SSD has no node that could say more.
func TestASilentClusterPointsToRecovery(t *testing.T) {
	_, next := whyDown(&Figures{Members: Nodes{{Address: "a:1", State: StateSilent}}})
	if !strings.HasPrefix(next, "start the nodes") || !strings.HasSuffix(next, "see dfs help recover") {
		t.Errorf("the next step is: %s", next)
	}
}
