// Package wizard is dfs setup. It looks at a machine, proposes what is missing, and runs the commands that add it.
//
// # Contract
//
// The wizard only chooses. Each step is a few commands that the owner could type, and no step formats or deletes.
// Nothing changes before all answers are checked and the plan has got its yes.
//
// The wizard keeps no state. A step is in the plan because its result is absent, so a second run continues a first one.
// A new key is confirmed or stored before anything is encrypted to it.
//
// A machine that is not in its cluster yet, or whose node is stopped, cannot know what the cluster lacks. Its first
// round ends when the node runs, and a second round has the rest. So it is with new disks beside a pool on another box.
package wizard

import (
	"context"
	stderrors "errors"
	"fmt"
	"io"
	"strings"

	"dfs/admin"
	"dfs/cmd/dfs/cli/wizard/dialog"
	"dfs/fuse"
	"dfs/host/mountpoint"
	"dfs/host/setup"
	"dfs/internal/auth/token"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
)

// Answers are the owner's choices. A zero field is still open. None and an empty list decline.
type Answers struct {
	Token   *token.Token
	Node    setup.NodeOptions // with the store and the pool disks
	Encrypt *bool
	Spread  *bool // the pool across boxes
	Mount   string
	Owner   string
	Ties    []string
	Backup  string
	Notify  string

	RecoveryKeyFile, PassphraseFile, BackupKeyFile string
}

// None is the answer that skips a topic.
const None = "none"

// Options describe one run.
type Options struct {
	Answers
	Yes, DryRun bool
	IsTerminal  bool // of standard input
	In          io.Reader
	Out, Err    io.Writer
}

// ErrUnconfirmed ends a run that can neither ask nor has got --yes.
var ErrUnconfirmed = stderrors.New("nothing was changed, because there is no terminal to ask on: " +
	"to run without questions, name the disks with --data and --disk, and add --yes")

// wizard is one run. The answers of its first round hold for the second.
type wizard struct {
	Options
	*machine
	dialog     *dialog.Dialog
	isSequel   bool     // this is the second round
	passphrase string   // from PassphraseFile
	recipient  string   // of the last key that the owner has got
	keyChores  []string // for the key files that this run has written

	repository repository // at the target of the new backup job

	hasAddedDisks bool // in the first round
}

func (o *Options) asks() bool { return o.IsTerminal && !o.Yes }

// Run returns the status of the cluster that it leaves, if this machine has a running node. That may come with an error.
func Run(ctx context.Context, opt Options) (*admin.Status, error) {
	if err := checkHost(); err != nil {
		return nil, err
	}
	talk := opt.Out
	if opt.DryRun { // the output is a script
		talk = opt.Err
	}
	w := &wizard{Options: opt, dialog: dialog.New(opt.In, talk)}
	p, err := w.round(ctx)
	if err == nil && p.isDone && p.hasSequel {
		w.isSequel = true
		w.hasAddedDisks = len(w.newDisks()) > 0
		p, err = w.round(ctx)
	}
	if p.isDone || err == nil && len(p.steps) == 0 && !opt.DryRun {
		return w.finish(ctx, p), err
	}
	return nil, err
}

// round returns a plan also with an error.
func (w *wizard) round(ctx context.Context) (p *plan, err error) {
	p = new(plan)
	if w.machine, err = look(ctx); err != nil {
		return p, err
	}
	if err := w.interview(ctx); err != nil && w.isSequel {
		return p, fmt.Errorf("%w\nthe steps above are done; dfs setup continues with what is missing", err)
	} else if err != nil {
		return p, fmt.Errorf("%w\nnothing was changed", err)
	}
	p = w.plan(ctx)
	if w.DryRun {
		_, err := io.WriteString(w.Out, p.script())
		return p, err
	}
	if len(p.steps) == 0 {
		if !w.isSequel {
			w.dialog.Say("Setup has nothing to add.")
		}
		return p, nil
	}
	p.show(w.dialog)
	if err := w.confirm(ctx); err != nil {
		return p, err
	}
	return p, w.carryOut(ctx, p)
}

func (w *wizard) confirm(ctx context.Context) error {
	w.dialog.Line("")
	switch {
	case w.Yes:
		return nil
	case !w.IsTerminal:
		return ErrUnconfirmed
	}
	isYes, err := w.dialog.Confirm(ctx, "Carry out this plan?", "")
	if err != nil || !isYes {
		return errors.New(errors.KindInterrupted, "the plan was not carried out")
	}
	return nil
}

// carryOut goes on after a failed step if no other depends on it.
func (w *wizard) carryOut(ctx context.Context, p *plan) error {
	const again = "run dfs setup again: it continues with what is missing"
	var failed []string
	for i, s := range p.steps {
		w.dialog.Item(fmt.Sprintf("[%d/%d] ", i+1, len(p.steps)), s.title)
		switch err := w.attempt(ctx, s); {
		case err == nil:
		case ctx.Err() != nil:
			return errors.New(errors.KindInterrupted, "interrupted; %s", again)
		case s.isNeeded:
			return fmt.Errorf("%w\nwhen that is mended, %s", err, again)
		default:
			failed = append(failed, fmt.Sprintf("step %d has failed: %s", i+1, s.title))
		}
	}
	p.isDone = true
	if len(failed) > 0 {
		return fmt.Errorf("%s\nthe other steps are done; when the cause is mended, run dfs setup again", strings.Join(failed, "\n"))
	}
	return nil
}

// attempt lets the owner mend the cause in another terminal. It then goes on with the command that has failed.
func (w *wizard) attempt(ctx context.Context, s step) error {
	for rest := s.commands; len(rest) > 0; {
		err := w.run(ctx, rest[0])
		if err == nil {
			rest = rest[1:]
			continue
		}
		if s.isNeeded || ctx.Err() != nil {
			return err
		}
		w.dialog.Item(indent+"failed: ", err.Error())
		if !w.asks() {
			return err
		}
		if isYes, _ := w.dialog.Confirm(ctx, "Try this step again?", "no"); !isYes { // an error is a no
			return err
		}
	}
	return nil
}

// finish says what is left to the owner.
func (w *wizard) finish(ctx context.Context, p *plan) *admin.Status {
	if !w.isBox() && w.mountDir() != "" && fuse.Mounted(w.mountDir()) {
		if err := mountpoint.TryFiles(w.mountDir()); err != nil {
			w.dialog.Say(fmt.Sprintf("The mount at %s does not work (%v): run dfs doctor.", escape.Line(w.mountDir()), err))
		} else {
			w.dialog.Say("The files are in " + escape.Line(w.mountDir()) + ".")
		}
	}
	for _, text := range append(p.chores, w.keyChores...) {
		w.dialog.Say(text)
	}
	return settledStatus(ctx)
}
