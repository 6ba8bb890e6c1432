package watch

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"dfs/admin"
	"dfs/admin/protection"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/hostfile/jsonfile"
	"dfs/node/observe/notify"
)

const (
	bulletinEvery = 30 * time.Second

	// In AlarmDir, this file has the last notify.MassChange that had no target.
	massChangeFile, massChangeMagic, massChangeVersion = "mass-change.json", "dfs-mass-change", 1

	massChangeBytesMax = 4 << 10
)

// Bulletin tells a box's own users what a target would be told, while no target works. It runs in a process of its own,
// because the node's sandbox lets it neither write the message of the day nor run sendmail.
type Bulletin struct {
	Node     string
	AlarmDir string // as in Options
	File     string // is shown at each login, and is absent while all is well
	Status   func(context.Context) (*admin.Status, error)
	Mail     func(context.Context, notify.Message) error
	Log      *slog.Logger

	tracker      tracker
	hasTarget    bool      // as of the last status that could say
	mailedChange time.Time // no earlier mass change needs a mail
}

// Run keeps the file up to date and sends mail, until ctx ends.
func (n *Bulletin) Run(ctx context.Context) {
	n.mailedChange = time.Now()
	for ticks := time.Tick(bulletinEvery); ; {
		if err := n.check(ctx, time.Now()); err != nil && ctx.Err() == nil {
			n.Log.Warn("cannot tell this box's users of a fault", "error", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-ticks:
		}
	}
}

func (n *Bulletin) check(ctx context.Context, now time.Time) error {
	s := statusOrDown(ctx, n.Status)
	for _, line := range s.Protection {
		if line.Risk == protection.Unnoticed && line.State != protection.Unknown {
			n.hasTarget = line.State == protection.Yes
		}
	}
	if n.hasTarget {
		n.tracker = tracker{}
		return n.show("")
	}
	isChoice := func(w admin.Warning) bool { return w.Kind == admin.WarnLoneStore || w.Kind == admin.WarnNoMirror }
	s.Warnings = slices.DeleteFunc(slices.Clone(s.Warnings), isChoice) // they would greet every login to a healthy box
	problems, after := problemsOf(s), notify.DefaultAfter
	if s.Verdict == admin.Down && !notify.IsStoreFailure(s.Verdict, s.Faults) {
		after = downGrace
	}
	n.tracker.observe(problems, false, now)
	n.tracker.expire(notify.DefaultAfter, now)

	var text string
	var mailErr, changeErr error
	hasLasted := func(p problem) bool { return now.Sub(n.tracker.present[p]) >= after }
	if slices.ContainsFunc(problems, hasLasted) {
		text = n.publicTitle(s, now) + "\nFor the next step, run: sudo dfs status\n"
	}
	if event := n.tracker.due(problems, after, now); event != "" {
		if mailErr = n.Mail(ctx, notify.Compose(event, n.Node, s, now)); mailErr == nil {
			n.tracker.told(problems, now)
		}
	}
	if c := n.massChange(); now.Sub(c.Time).Abs() < day {
		text += "dfs: " + c.Text()
		if c.Time.After(n.mailedChange) {
			if changeErr = n.Mail(ctx, c.Compose(n.Node, s, now)); changeErr == nil {
				n.mailedChange = c.Time
			}
		}
	}
	return errors.Join(mailErr, changeErr, n.show(text))
}

// publicTitle is for every user of the box. It has no cause, since that may name private files, accounts or servers.
func (n *Bulletin) publicTitle(s *admin.Status, now time.Time) string {
	switch {
	case s.Verdict == admin.Down: // this title names only the node
		return notify.Compose(notify.Problem, n.Node, s, now).Title
	case s.Critical:
		return "dfs: CRITICAL: the cluster has a fault"
	case s.Full:
		return "dfs: the cluster is full"
	case s.Verdict == admin.Healthy:
		return "dfs: the cluster has a warning"
	}
	return "dfs: the cluster has a fault"
}

func (n *Bulletin) show(text string) error {
	if text == "" {
		return os.RemoveAll(n.File)
	}
	if shown, _ := os.ReadFile(n.File); string(shown) == text { // an unreadable file is replaced
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(n.File), 0o755); err != nil {
		return err
	}
	return durable.Replace(n.File, []byte(text), 0o644)
}

// massChange returns the zero value if the node has left none.
func (n *Bulletin) massChange() (c notify.MassChange) {
	content, err := n.readMassChange()
	if err == nil {
		err = jsonfile.Decode(content, massChangeMagic, massChangeVersion, &c)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		n.Log.Warn("cannot read the record of a mass deletion", "error", err)
	}
	return c
}

// readMassChange follows no link out of AlarmDir and reads little, because the node's user writes what root reads here.
func (n *Bulletin) readMassChange() ([]byte, error) {
	f, err := os.OpenInRoot(n.AlarmDir, massChangeFile)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	return io.ReadAll(io.LimitReader(f, massChangeBytesMax))
}

// shareMassChange leaves c for this box's Bulletin.
func (n *notifier) shareMassChange(c *notify.MassChange) {
	if n.AlarmDir == "" {
		return
	}
	content, err := jsonfile.Encode(massChangeMagic, massChangeVersion, c)
	if err == nil {
		err = durable.Replace(filepath.Join(n.AlarmDir, massChangeFile), content, 0o600)
	}
	if err != nil {
		n.Log.Warn("cannot record a mass deletion for the next login", "error", err)
	}
}
