package watch

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"dfs/admin"
	"dfs/internal/auth/vault"
	"dfs/node/observe/notify"
)

const (
	alarmEvery = 10 * time.Second
	diskGrace  = time.Minute      // a disk may be mounted late at a boot
	downGrace  = 10 * time.Minute // outlasts a restart, an upgrade, and the way to the keyboard for dfs unlock

	// Both files are a localState. The node writes the first, and the alarm the second.
	alarmTargetsFile, alarmSentFile = "alarm-targets.json", "alarm-sent.json"
)

// shareTargets gives the alarm the targets of a lone member. Several members report each other, so they keep no
// secrets outside their stores.
func (n *notifier) shareTargets(s *admin.Status) {
	if n.AlarmDir == "" || s.Verdict == admin.Down {
		return
	}
	onDisk, inMemory := localState{}, localState{}
	for id, c := range n.channels {
		switch t := (localTarget{Settings: c.settings, Cluster: s.Cluster}); {
		case len(s.Nodes) != 1 || c.settings.Heartbeat:
		case n.isLostAtBoot(c.settings):
			inMemory[id] = t
		default:
			onDisk[id] = t
		}
	}
	err := onDisk.storeIn(n.AlarmDir)
	if n.PasswordDir != "" {
		err = errors.Join(err, inMemory.storeIn(n.PasswordDir))
	}
	if failedBefore := n.alarmIsStale.Swap(err != nil); err != nil && !failedBefore {
		n.Log.Warn("cannot copy the notification targets, so a failure of the store may go unreported", "error", err)
	}
}

// isLostAtBoot reports whether the alarm lacks a target from a boot until the unlock.
func (w *Watcher) isLostAtBoot(s notify.Settings) bool { return w.PasswordDir != "" && s.HasPassword() }

// storeIn makes s the alarm's targets in dir, and overwrites the bytes of the earlier ones.
func (s localState) storeIn(dir string) error {
	file := filepath.Join(dir, alarmTargetsFile)
	if len(s) == 0 {
		return vault.Files{}.Remove(file)
	}
	old, _ := os.ReadFile(file) // an unreadable one is replaced
	content, err := s.encode()
	if err != nil || bytes.Equal(content, old) {
		return err
	}
	return vault.Files{}.Replace(file, content)
}

// loadTargets returns the alarm's targets in dir, which may be "".
func loadTargets(dir string) (localState, error) {
	content, err := os.ReadFile(filepath.Join(dir, alarmTargetsFile))
	if dir == "" || os.IsNotExist(err) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return decodeLocal(content)
}

// DropPasswords takes the targets with a password out of an AlarmDir. The node does that too, but only once it is unlocked.
func DropPasswords(alarmDir string) error {
	targets, err := loadTargets(alarmDir)
	if err != nil {
		return err
	}
	maps.DeleteFunc(targets, func(_ string, t localTarget) bool { return t.Settings.HasPassword() })
	return targets.storeIn(alarmDir)
}

// RunAlarm reports that a lone member is down, until ctx ends. It runs in a process of its own, and needs neither the
// node nor the store. It ignores opt's File, and needs no Replica or Drift, because it changes no shared send log.
func RunAlarm(ctx context.Context, opt Options) {
	opt.File = filepath.Join(opt.AlarmDir, alarmSentFile)
	n := newNotifier(New(opt))
	n.savesNoPassword = true
	n.run(ctx, alarmEvery, n.checkAlarm)
}

// followShared keeps the targets that it has if their file is unreadable, because the system's disk may be dying too.
func (n *notifier) followShared() {
	onDisk, diskErr := loadTargets(n.AlarmDir)
	inMemory, memoryErr := loadTargets(n.PasswordDir)
	if err := errors.Join(diskErr, memoryErr); err != nil {
		n.Log.Warn("cannot read the notification targets", "error", err)
		return
	}
	shared, channels := localState{}, map[string]*channel{}
	maps.Copy(shared, onDisk)
	maps.Copy(shared, inMemory)
	for id, t := range shared {
		channels[id] = cmp.Or(n.channels[id], &channel{id: id})
		channels[id].settings, n.cluster = t.Settings, t.Cluster
	}
	n.channels = channels
	n.saveLocal()
}

func (n *notifier) checkAlarm(ctx context.Context) {
	n.followShared()
	if len(n.channels) == 0 {
		return
	}
	s := statusOrDown(ctx, n.Status)
	s.Cluster = n.cluster
	for _, c := range n.channels {
		if d := c.nextAlarm(s, time.Now()); d.event != "" && !c.busy && !d.began.Before(c.notBefore) {
			n.start(ctx, d)
		}
	}
}

func statusOrDown(ctx context.Context, read func(context.Context) (*admin.Status, error)) *admin.Status {
	s, err := read(ctx)
	if err != nil {
		return &admin.Status{Verdict: admin.Down, Cause: "cannot read the status: " + err.Error(), Next: "run dfs doctor"}
	}
	return s
}

func (c *channel) nextAlarm(s *admin.Status, now time.Time) delivery {
	d := delivery{channel: c, tracker: &c.alone, status: s, began: now}
	after := c.settings.After
	switch {
	case notify.IsStoreFailure(s.Verdict, s.Faults):
		d.problems, after = []problem{"store"}, max(after, diskGrace)
	case s.Verdict == admin.Down:
		d.problems, after = []problem{problem(admin.Down)}, max(after, downGrace)
	}
	observed := d.problems
	if s.Verdict == admin.Down && !c.alone.isOpen("store") { // a disk that fails only some tests must not restart downGrace
		observed = append(slices.Clone(observed), problem(admin.Down))
	}
	c.alone.observe(observed, false, now)
	c.alone.expire(c.settings.After, now)
	if len(d.problems) > 0 && now.Sub(c.alone.present[d.problems[0]]) < after {
		return d // not even a reminder, because the box may be booting after its repair
	}
	if d.event = c.alone.due(d.problems, after, now); d.event == notify.Resolved && len(problemsOf(s)) > 0 {
		d.event = notify.Majority
	}
	return d
}
