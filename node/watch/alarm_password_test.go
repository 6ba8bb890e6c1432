package watch

import (
	"os"
	"strings"
	"testing"
	"time"

	"dfs/internal/wire/watchpb"
	"dfs/tests/support/expect"
)

// simulateMailBox has the copies of a plain box, and of an encrypted one that an older release has run.
func simulateMailBox(t *testing.T, script func(b *box)) {
	simulateBox(t, func(b *box) {
		b.add(&watchpb.AddTargetRequest{Url: "smtps://ann:hunter2@127.0.0.1?to=ann@example.org"})
		b.hears(time.Minute)
		expect.Contains(b.t, b.stored(), "hunter2")
		b.stopNode()
		script(b)
	})
}

func (b *box) wantNoPasswordOnDisk() {
	b.t.Helper()
	if text := b.stored(); strings.Contains(text, "hunter2") {
		b.t.Errorf("the system disk has the password:\n%s", text)
	}
}

func TestAnEncryptedBoxKeepsItsPasswordsInMemory(t *testing.T) {
	simulateMailBox(t, func(b *box) {
		opt := b.node.Options
		opt.PasswordDir = b.passwordDir
		b.node.Watcher = New(opt)
		b.stopNode = b.background(b.node.Run)
		hasNone := func() bool {
			return expect.Value(b.node.Overview(b.t.Context(), nil)).GetWorking().GetNoneWhileLocked()
		}
		if hasNone() {
			b.t.Error("a target without a password does not count for a locked box")
		}
		expect.Value(b.node.RemoveTarget(b.t.Context(), &watchpb.TargetRequest{Id: b.target}))
		b.hears(time.Minute)
		if !hasNone() {
			b.t.Error("the node promises a target for a locked box")
		}
		b.stopNode()
		b.restartAlarm()
		b.becomes(diskDead)
		b.hears(2*time.Minute, diskMessage)
		b.wantNoPasswordOnDisk()

		expect.NoError(b.t, os.RemoveAll(b.passwordDir)) // a boot
		b.restartAlarm()
		b.hears(2 * day)
	})
}

func TestABoxThatIsUpgradedWhileLockedDropsItsPasswords(t *testing.T) {
	simulateMailBox(t, func(b *box) {
		expect.NoError(b.t, DropPasswords(b.alarmDir))
		b.restartAlarm()
		b.becomes(boxLocked)
		b.hears(downGrace+alarmEvery, downMessage)
		b.wantNoPasswordOnDisk()
	})
}
