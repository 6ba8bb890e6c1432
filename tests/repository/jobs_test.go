package repository

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"dfs/admin"
	"dfs/tests/harness"
	"dfs/tests/support/smalldisk"
	"dfs/tests/support/targettest"
	"dfs/tests/support/tier"
)

func (d desk) job(code int, text, words string) string {
	d.Helper()
	return d.dfs(code, text, strings.Fields("backup job "+words)...)
}

func (d desk) onlyJob() admin.BackupJob {
	d.Helper()
	var jobs []admin.BackupJob
	if err := json.Unmarshal([]byte(d.job(0, "", "ls --json")), &jobs); err != nil || len(jobs) != 1 {
		d.Fatalf("jobs: %v, %v", jobs, err)
	}
	return jobs[0]
}

// awaitPage waits until a node's page has a text.
func (d desk) awaitPage(url, text string) {
	d.Helper()
	d.await(text+" at "+url, func() bool {
		reply, err := http.Get(url)
		must(d.T, err)
		defer func() { _ = reply.Body.Close() }()
		body, _ := io.ReadAll(reply.Body)
		return strings.Contains(string(body), text)
	})
}

func TestJobs(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	web := harness.FreeAddress(t)
	c := harness.Start(t, harness.Options{Nodes: 1, Args: []string{"--http", web}})
	m := c.Mount()
	harness.WriteRandom(t, m.Path("data"), "data", 1, 3<<20)
	step := func(name string, run func(desk)) {
		t.Run(name, func(t *testing.T) {
			d := desk{T: t, cluster: c, mount: m, dir: t.TempDir()}
			d.dfs(0, "", "backup", "init", "r")
			run(d)
			d.job(0, "is removed", "rm j")
			d.await("the removal of the credentials and the lock", func() bool {
				return len(d.glob(c.Nodes[0].Data+"/backup-jobs/*"))+len(d.glob(d.dir+"/r/locks/*")) == 0
			})
		})
	}
	step("refusals", jobRefusals)
	step("two disks", func(d desk) { twoDisks(d, "http://"+web) })
	step("full disk", jobOnFullDisk)
	step("missed run", missedRun)
	step("removed while it runs", func(d desk) {
		d.job(0, "", "add j r --limit-rate 16K")
		d.await("an upload", func() bool { return len(d.glob(d.dir+"/r/packs/*/*.tmp")) > 0 })
		if out := d.dfs(0, "backup job j: running", "status"); strings.Contains(out, "has not finished") {
			d.Errorf("a first run causes a warning:\n%s", out)
		}
	})
}

func jobRefusals(d desk) {
	for words, text := range map[string]string{
		"a/b r": "name has", "j r --every 0": "1s to 366d", "j r --every 400d": "1s to 366d", "j r --at 24:00": "23:59",
		"j r --at=": "empty", "j r --at 03:00 --every 6h": "whole days", "j r --keep 0": "1 or more",
		"j r --limit-rate 1": "at least", "j sftp://me:Psst@127.0.0.1/r": "must not hold",
	} {
		d.job(2, text, "add "+words)
	}
	d.job(1, "dfs backup init", "add j absent")
	d.job(1, "--node", "add j r --node absent")
	d.job(1, "no backup job", "run j")
	d.job(1, "no backup job", "rm j")
	readOnly := targettest.SFTP(d.T, d.dir, "-R")
	d.env = readOnly.Environ()
	d.job(1, "nothing was changed", "add j "+readOnly.URL("r"))
	d.job(0, "[]", "ls --json")
	d.job(0, "keeps every backup", "add j r --at "+laterToday())
	d.job(1, "dfs backup job rm -c "+d.cluster.Addresses()+" j", "add j other")
	d.job(1, "dfs backup job rm -c "+d.cluster.Addresses()+" j", "add other r")
}

func twoDisks(d desk, web string) {
	move := func(from, to string) { must(d.T, os.Rename(d.dir+"/"+from, d.dir+"/"+to)) }
	d.dfs(0, "", "backup", "init", "second")
	d.dfs(0, "", "backup", "init", "-r", d.dfs(0, "age1", "backup", "keygen", "key"), "foreign")
	awaitMessage := d.subscribe()
	d.job(0, "", "add j r --keep 1 --at "+laterToday())
	d.job(0, "good backup", "run j")
	move("r", "first")
	d.job(1, "disk is mounted", "run j")
	awaitMessage("backup job j has failed")
	d.awaitPage(web+"/metrics", `dfs_backup_job_failing{name="j"} 1`)
	d.awaitPage(web+"/api/overview", `"state":"failed","last_good":"2`)
	move("foreign", "r")
	d.job(1, "other recipients", "run j")
	d.job(1, "other recipients", "add j r")
	move("r", "foreign")
	for _, disk := range []string{"second", "first", "second"} {
		move(disk, "r")
		d.job(0, "good backup", "run j")
		move("r", disk)
	}
	if log, err := os.ReadFile(d.cluster.Nodes[0].Log); err != nil || strings.Contains(string(log), "uploads everything") {
		d.Errorf("a disk has lost its base snapshot (%v)", err)
	}
}

func jobOnFullDisk(d desk) {
	r := smalldisk.New(d.T, "10m") + "/r"
	for _, words := range []string{"init", "--full", "--full"} {
		d.dfs(0, "", "backup", words, r)
	}
	harness.WriteRandom(d.T, d.mount.Path("other"), "other", 2, 3<<20)
	d.job(0, "", "add j "+r+" --keep 2 --at "+laterToday())
	d.job(1, "is full", "run j")
	d.job(0, "", "add j "+r+" --keep 1 --yes")
	d.job(0, "good backup", "run j")
}

func missedRun(d desk) {
	d.job(0, "", "add j r --every 2s")
	d.await("the first run", func() bool { return !d.onlyJob().LastGood.IsZero() })
	due := d.onlyJob().Due
	d.cluster.Nodes[0].Kill()
	d.await("the time of the next run", func() bool { return time.Now().After(due) })
	restart := time.Now()
	d.cluster.Nodes[0].Start()
	d.await("a run after the restart", func() bool { return d.onlyJob().LastGood.After(restart) })
}
