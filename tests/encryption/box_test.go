package encryption

import (
	"flag"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"dfs/internal/auth/vault"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
)

// The tests mostly wait for elections and leases, so all of them run at once unless -parallel is given.
func TestMain(m *testing.M) {
	if err := flag.Set("test.parallel", "8"); err != nil {
		panic(err)
	}
	harness.MainInOwnNetworkAndMounts(m)
}

// The mount points of a box's disks, and the flags that name them.
const (
	store     = "/mnt/data"
	poolDisk  = "/mnt/disk1"
	withStore = " --data " + store
	withDisk  = " --disk " + poolDisk
)

const (
	patience = 2 * time.Minute
	// unlockTime is many times what a member takes to unlock when it can.
	unlockTime = 1500 * time.Millisecond
)

// box is a machine whose scripts belong to one test.
type box struct {
	*harness.Machine
	t *testing.T
}

// newBox starts a machine that has only a system disk.
func newBox(t *testing.T, network *harness.Network, name string) *box {
	t.Helper()
	machine.Need(t, machine.Encryption)
	return &box{harness.NewMachine(t, network, name, harness.NewImage(t, "256M", "^encrypt")), t}
}

func (b *box) run(script, pattern string) string {
	b.t.Helper()
	return b.Must(b.t, script, pattern)
}

// fails runs a script that must fail with a message that matches pattern, and that has no key.
func (b *box) fails(script, pattern string) {
	b.t.Helper()
	_, both, code := b.Try(b.t, script)
	if code == 0 || !regexp.MustCompile(pattern).MatchString(both) || keyForm.MatchString(both) {
		b.t.Fatalf("exit code %d; want a failure that matches %q, and no key", code, pattern)
	}
}

func (b *box) token(role string) string {
	b.t.Helper()
	return b.run("dfs token create --role "+role, "dfs1")
}

// plugNew mounts an empty disk that can be encrypted.
func (b *box) plugNew(dir, size string) {
	b.t.Helper()
	b.Plug(b.t, harness.NewImage(b.t, size, "encrypt"), dir)
}

// reinstall gives the box an empty system disk. It keeps its name, its address and its other disks.
func (b *box) reinstall() {
	b.t.Helper()
	b.CutPower(b.t)
	b.System = harness.NewImage(b.t, "256M", "^encrypt")
	b.PowerOn(b.t)
}

func (b *box) stateOf(dir string) vault.State {
	b.t.Helper()
	state, err := vault.At(b.Path(dir)).State()
	must(b.t, err)
	return state
}

func (b *box) wantState(dir string, want vault.State) {
	b.t.Helper()
	if got := b.stateOf(dir); got != want {
		b.t.Fatalf("%s on %s is %s; want %s", dir, b.Name, got, want)
	}
}

func (b *box) awaitUnlocked(dir string) {
	b.t.Helper()
	harness.Eventually(b.t, patience, "the key of "+dir+" on "+b.Name, func() bool { return b.stateOf(dir) == vault.Unlocked })
}

// stayLocked waits until the boxes' nodes run, and then gives them the time to unlock.
func stayLocked(boxes ...*box) {
	boxes[0].t.Helper()
	for _, b := range boxes {
		b.Await(b.t, `grep -e 'msg="the store is locked' -e 'msg="node is up' /var/log/node.log | tail -n 1`, "locked")
	}
	time.Sleep(unlockTime)
	for _, b := range boxes {
		for dir := range b.Disks {
			b.wantState(dir, vault.Locked)
		}
		b.run("kill -0 $(cat /run/dfs.pid)", "")
	}
}

func cutPower(boxes ...*box) {
	for _, b := range boxes {
		b.CutPower(b.t)
	}
}

func powerOn(boxes ...*box) {
	for _, b := range boxes {
		b.PowerOn(b.t)
	}
}

// keyForm matches a recovery key, and a member's secret.
var keyForm = regexp.MustCompile(`AGE-SECRET-KEY-1[0-9A-Z]{58}`)

// keyIn returns the recovery key that a command has printed.
func keyIn(t *testing.T, output string) string {
	t.Helper()
	keys := keyForm.FindAllString(output, -1)
	if len(keys) != 1 {
		t.Fatalf("the command has printed %d recovery keys; want 1", len(keys))
	}
	return keys[0]
}

// typed returns the beginning of a script that gives text to the next command.
func typed(text string) string { return "echo '" + strings.ReplaceAll(text, "'", `'\''`) + "' | " }

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	must(t, err)
	return content
}

var must = expect.NoError
