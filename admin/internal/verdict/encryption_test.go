package verdict

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/internal/client/backupjob"
	"dfs/internal/wire/encryptionpb"
	"dfs/pool/report"
)

// encryptedCluster is a pooledCluster in which everything is encrypted and unlocked.
type encryptedCluster struct {
	*pooledCluster
	settings *encryptionpb.Settings
	states   map[string]*encryptionpb.MemberState
	locked   []string
	jobs     []backupjob.Job
}

func newEncryptedCluster() *encryptedCluster {
	c := &encryptedCluster{pooledCluster: newPooledCluster(), settings: &encryptionpb.Settings{Recovery: "age1new"},
		states: map[string]*encryptionpb.MemberState{}}
	for id, others := range map[string][]string{"a": {"b", "c"}, "b": {"a", "c"}, "c": {"a", "b"}} {
		c.reports[id+":1"].ActiveFeatures |= blockstore.FeatureEncryption
		c.states[id] = &encryptionpb.MemberState{Node: id, Settings: c.settings, Sequence: 5, Store: "unlocked",
			Recovery: "age1new", UnlockedBy: others}
	}
	for _, n := range c.Nodes {
		n.Disks[0].Encryption, n.Disks[0].Recovery = "encrypted", "age1new"
	}
	return c
}

func (c *encryptedCluster) stop(ids ...string) {
	for _, id := range ids {
		delete(c.reports, id+":1")
	}
}

func (c *encryptedCluster) lock(ids ...string) {
	c.stop(ids...)
	c.locked = append(c.locked, ids...)
}

// judge returns the judgement of a client that knows the addresses of all three members.
func (c *encryptedCluster) judge() Judgement {
	var survey Survey
	seeds := []string{"a:1", "b:1", "c:1"}
	for _, addr := range seeds {
		r := Reply{Address: addr, Status: c.reports[addr], Locked: slices.Contains(c.locked, addr[:1])}
		if r.Status == nil {
			r.Err = errors.New("refused")
		}
		survey = append(survey, r)
	}
	f := survey.Figures(seeds)
	f.Commands.TLS = true
	if f.Leader != nil {
		f.Pool, f.PoolNodes, f.BackupJobs = &c.Pool, c.Nodes, c.jobs
	}
	for _, n := range f.Members.Replying() {
		f.MemberStates = append(f.MemberStates, c.states[n.ID])
	}
	return Judge(f, time.Now())
}

func jobWithDigest(digest string) []backupjob.Job {
	return []backupjob.Job{{Name: "night", Node: "a", Recipients: digest, Due: time.Now().Add(day)}}
}

// The patterns match the summary, followed by a line for each warning and each note.
var encryptionCases = map[string]struct {
	change func(c *encryptedCluster)
	want   string
}{
	"all is well": {func(c *encryptedCluster) { c.jobs = jobWithDigest("0a") }, `^healthy[^\n]*\n$`},
	"one locked": {func(c *encryptedCluster) { c.lock("c"); c.Nodes[2].Up = false },
		`^degraded: node c is locked; [^;]*\. Next: .*run dfs unlock on node c[^\n]*\n$`},
	"one locked, and two off": {func(c *encryptedCluster) { c.lock("b"); c.stop("a", "c") },
		`^down: no leader: 1 of 3 nodes answer; the node at b:1 is locked\. Next: start another member, or run dfs unlock on the node at b:1\n$`},
	"all locked": {func(c *encryptedCluster) { c.lock("a", "b", "c") },
		`^down: no leader: 3 of 3 .* c:1 is locked\. Next: unless .*, run dfs unlock on the node at a:1; the others follow\n$`},
	"one locked, one off and one up": {func(c *encryptedCluster) { c.stop("a"); c.lock("b") },
		`^down: no leader: 2 of 3 nodes answer; node b is locked\. Next: .*run dfs unlock on node b;`},
	"a locked member has shards": {func(c *encryptedCluster) { c.lock("c"); c.Work.AwaitDiskBytes = 1 },
		`\nnarrowing : .*\. unlock the node or the disk`},
	"a locked disk": {func(c *encryptedCluster) { c.Nodes[3].Disks[0].State = report.Locked },
		`^degraded: .*disk ds of node s is locked; 1 more may fail\. Next: .*on s, run: dfs unlock '/my disk'\n$`},
	"converting": {func(c *encryptedCluster) { c.states["b"].Store, c.Nodes[0].Disks[0].Encryption = "plain", "plain" },
		`^healthy.*\nunencrypted : .*yet: b\. .*dfs join --replace; then wipe.*\nunencrypted : .*yet: da of a\. after the stores, .*wipe.*\n$`},
	"admitted": {func(c *encryptedCluster) {
		c.states["b"].Store, c.Nodes[0].Disks[0].Encryption = "admitted", "admitted"
	},
		`^healthy.*\nnote: the store of node b is not encrypted by dfs\nnote: disk da of node a is not encrypted by dfs\n$`},
	"nobody unlocks": {func(c *encryptedCluster) { c.states["b"].UnlockedBy = nil }, `^healthy.*\nno_unlocker b: .*\n$`},
	"one member": {func(c *encryptedCluster) {
		c.stop("b", "c")
		c.reports["a:1"].Members, c.states["a"].UnlockedBy = c.reports["a:1"].Members[:1], nil
	}, `^healthy.*\nnote: no other member can unlock the store of node a\n$`},
	"a member has not heard of the new recovery key": {func(c *encryptedCluster) {
		c.states["c"] = &encryptionpb.MemberState{Node: "c", Settings: &encryptionpb.Settings{Recovery: "age1old"}, Sequence: 4,
			Store: "unlocked", Recovery: "age1old", UnlockedBy: []string{"a"}}
		c.Nodes[3].Disks[0].Recovery = ""
	}, `^healthy.*\nwrap c: .* another recovery key, .* age1old\. keep that key.*--new-recovery-key\nwrap s: .*does not open disk ds.*\n$`},
	"a new passphrase": {func(c *encryptedCluster) {
		c.settings.HasPassphrase, c.states["a"].Passphrase, c.states["b"].Passphrase = true, true, true
	}, `^healthy.*\nwrap c: the current passphrase does not open.*\n$`},
	"the mode waits": {func(c *encryptedCluster) {
		c.stop("c")
		c.settings.Manual, c.states["a"].Awaits, c.states["b"].Awaits = true, []string{"c"}, []string{"c"}
	}, `\nkey_change c: a change of keys on a, b waits for node c, which may unlock without the passphrase.*\. start node c\n$`},
	"a bypassed passphrase": {func(c *encryptedCluster) { c.settings.BypassesPassphrase = true },
		`^healthy.*\npassphrase_bypassed : whoever takes two boxes.*dfs encryption set --unlock manual.*--unlock peers.*\n$`},
	"a member's problem": {func(c *encryptedCluster) { c.states["a"].Problem = "no space\nmore" }, `\nkey_upkeep a: .*: no space\. .*\n$`},
	"an abandoned replacement": {func(c *encryptedCluster) {
		c.states["a"].NonMembers, c.states["b"].NonMembers = []string{"c", "d"}, []string{"d"} // c has just been added
	}, `^healthy.*\nunlocks_non_member : node d is no member.*run: dfs cert revoke d\n$`},
	"a slow processor": {func(c *encryptedCluster) { c.states["a"].SlowCipher = true }, `^healthy.*\nnote: .*node a has no AES.*\n$`},
	"an open repository": {func(c *encryptedCluster) { c.jobs = jobWithDigest("0000") },
		`^healthy.*\nnote: the repository of backup job night is not encrypted.*\n$`},
}

func TestEncryptionVerdict(t *testing.T) {
	discards := regexp.MustCompile(`replace|recover |forget|node remove|does not answer`)
	for name, test := range encryptionCases {
		c := newEncryptedCluster()
		test.change(c)
		j := c.judge()
		got := j.Summary() + "\n" + warningLines(j)
		for _, note := range j.Encryption.Notes {
			got += "note: " + note.Cause + "\n"
		}
		if !regexp.MustCompile(test.want).MatchString(got) {
			t.Errorf("%s:\ngot  %s\nwant %s", name, got, test.want)
		}
		if strings.Contains(name, "locked") && discards.MatchString(got) {
			t.Errorf("%s: the advice takes it for lost: %s", name, got)
		}
	}
}

func TestJobWithoutCredentialsGetsItsCommand(t *testing.T) {
	c := newEncryptedCluster()
	c.jobs = jobWithDigest("0a")
	c.jobs[0].Error = "node a has lost the job's credentials, so repeat dfs backup job add: no such file"
	c.jobs[0].Settings = backupjob.Settings{Name: "night", Target: "/my backups", EverySeconds: 2 * 24 * 60 * 60, At: "03:00",
		Keep: backupjob.Retention{Last: 2, Monthly: 6}, BytesPerSecond: 1 << 20, ReadBack: "new", AllowForeign: true}
	const want = "dfs backup job add --node a --every 2d --at 03:00 --keep 2 --keep-monthly 6 --limit-rate 1048576 " +
		"--read-back new --allow-foreign night '/my backups'"
	if got := c.judge().Warnings; len(got) != 1 || !strings.HasSuffix(got[0].Next, want) {
		t.Errorf("got %+v", got)
	}
}

func TestDirectories(t *testing.T) {
	c := newEncryptedCluster()
	c.lock("b")
	c.stop("c")
	c.states["a"].Passphrase = true
	c.states["a"].Handouts = []*encryptionpb.Handout{{Member: "b", Address: "[fe80::2]:5555", UnixNanos: 1e9}}
	c.Nodes[0].Disks[0].Recovery = "age1old"
	c.Nodes[1].Disks[0].State = report.Offline
	c.Nodes[2].Disks[0].Encryption = "plain"
	c.Nodes[3].Disks[0].State = report.Locked
	e, got := c.judge().Encryption, ""
	for _, d := range e.Directories {
		got += fmt.Sprintf("%s: %s: %s\n", d.name(), d.StateText(), e.Openers(d))
	}
	const want = `the store of node a: encrypted, unlocked: b, c, the passphrase, the recovery key
the store of node b: encrypted, locked: unknown
the store of node c: unknown: 
disk da of node a: encrypted, unlocked: the leader, another recovery key
disk db of node b: encrypted: the leader, the recovery key
disk dc of node c: not encrypted: 
disk ds of node s: encrypted, locked: the leader, the recovery key
`
	if got != want {
		t.Errorf("got:\n%s", got)
	}
	if unlock := (Unlock{Node: "b", By: "a", From: "fe80::2", Time: time.Unix(1, 0).UTC()}); !slices.Equal(e.Unlocks, []Unlock{unlock}) {
		t.Errorf("the unlocks are %v", e.Unlocks)
	}
}

// An interrupted dfs encryption enable leaves the feature without settings.
func TestFeatureAloneIsNoEncryption(t *testing.T) {
	c := newEncryptedCluster()
	for _, s := range c.states {
		s.Settings, s.Store = nil, "plain"
	}
	if j := c.judge(); j.Encryption != nil || len(j.Warnings) > 0 {
		t.Errorf("%+v, %v", j.Encryption, j.Warnings)
	}
}
