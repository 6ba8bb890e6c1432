package setup

import (
	"regexp"
	"strings"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/tier"
)

// wantPromiseKept compares the plan in setup's output with the table at its end.
func wantPromiseKept(t *testing.T, output string) {
	t.Helper()
	plan, table, _ := strings.Cut(output, "PROTECTED AGAINST")
	plan = strings.Join(strings.Fields(plan), " ")
	expect.Contains(t, plan, "The box will survive")
	for promise, line := range map[string]string{
		"one dead pool disk":                      "a dead pool disk +yes",
		"the death of the store's disk":           "a dead SSD +yes: standby",
		"only the last backup remains":            "a dead SSD +yes: only by the backup",
		"the deletion of files that":              "deleted files +yes",
		"or theft, the last backup remains.":      "fire or theft +yes",
		"if you have moved its key away":          "fire or theft +no: the key",
		"when something breaks, and send a test.": "unnoticed faults +yes: you are told by webhook",
	} {
		isPromised, isKept := strings.Contains(plan, promise), regexp.MustCompile(line).MatchString(table)
		if isPromised != isKept {
			t.Errorf("the plan has %q: %v; the table has %q: %v", promise, isPromised, line, isKept)
		}
	}
}

// TestThePlanIsWhatHappens has an encrypted store, whose standby no pool disk may take, and too small a disk for backups.
func TestThePlanIsWhatHappens(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newLoneBox(t)
	b.plugNew("/mnt/ssd")
	b.Plug(t, harness.NewImage(t, "1G", "^encrypt"), "/mnt/disk1")
	b.Plug(t, harness.NewImage(t, "1G", "^encrypt"), "/mnt/disk2")
	b.Plug(t, harness.NewImage(t, "120M", "^encrypt"), "/mnt/spare")
	b.run("fallocate -l 200M /mnt/disk1/film", "")
	command := sudo + "dfs setup --yes" + withDisks + " --encrypt --allow-unencrypted --recovery-key-file " + keys + "/recovery" +
		" --backup /mnt/spare --backup-key-file " + keys + "/backup --notify " + b.newWebhook().url
	b.run(command+" --dry-run", `\$\(dfs backup keygen `+keys+`/recovery\)\n`)
	output := b.run(command, "")
	wantPromiseKept(t, output)
	words := strings.Join(strings.Fields(output), " ")
	expect.Contains(t, words, "files do NOT fit into the backups", "the box keeps this URL unencrypted")
	if strings.Contains(words, "CANNOT BE UNDONE") {
		t.Error("a first setup warns of a way back that the owner has never had")
	}
	b.run("dfs unlock --check <"+keys+"/recovery", "")
	wantOfferToLeaveOut(b)
}

// wantOfferToLeaveOut plans a second job on /mnt/spare, which has room for the photos but not for the films.
func wantOfferToLeaveOut(b *box) {
	b.run("rm /mnt/disk1/film && fallocate -l $(($(df --output=avail -B1 /mnt/spare | tail -1) - 8000000)) /mnt/spare/filler", "")
	b.run("cd /mnt/dfs && mkdir films photos && head -c 16M /dev/urandom >films/a && head -c 1M /dev/urandom >photos/a && sync */a", "")
	s := b.onTerminal(sudo + "dfs setup --backup /mnt/spare/second --backup-key-file " + keys + "/backup")
	s.answers(`1 16.0 MiB /films 2 1.0 MiB /photos(?s:.*)leave out \(numbers or paths\)`, "/mnt/dfs/films/")
	s.answers("Leave out /films(?s:.*)Carry out", "no")
	s.shows("the plan was not carried out")
}
