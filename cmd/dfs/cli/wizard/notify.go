package wizard

import (
	"context"
	"slices"
	"strings"

	"dfs/admin"
	"dfs/cmd/dfs/cli/wizard/dialog"
	"dfs/internal/base/escape"
	"dfs/node/observe/notify"
)

// This file has the target for messages.

func (w *wizard) chooseNotify(ctx context.Context) error {
	getsMessages := func(t admin.NotifyTarget) bool { return t.Kind != string(notify.Heartbeat) }
	isOpen := w.knowsCluster() && (w.cluster == nil || !slices.ContainsFunc(w.cluster.notified, getsMessages))
	if w.Notify == "" && !isOpen {
		return nil
	}
	q := question{text: "Whom should dfs tell?", proposal: None, intro: "dfs can send a message when a disk dies or a " +
		"backup fails. Without a target, you see a fault only when you log in to this box by SSH or at its console, or in " +
		"root's mail if the box has a mail program. Type a URL:\n" +
		"  ntfy://ntfy.sh/A-SECRET-TOPIC                 a phone with the app ntfy\n" +
		"  smtp://USER:PASSWORD@HOST?to=ADDRESS          e-mail\n  https://HOST/PATH                             a webhook"}
	return w.settle(ctx, w.Notify, q, func(answer string) error {
		if dialog.IsNone(answer) {
			w.Notify = None
			return nil
		}
		target, err := parseTarget(answer)
		if err != nil {
			return err
		}
		if err := target.CheckKind(); err != nil {
			return err
		}
		w.Notify = answer
		return nil
	})
}

func parseTarget(url string) (*notify.Target, error) {
	return notify.Parse(notify.Settings{URL: url, After: notify.DefaultAfter})
}

// planNotify takes a target with the same server for the same target, because the cluster hides the rest of a URL.
func (w *wizard) planNotify(p *plan) {
	target, err := parseTarget(w.Notify)
	if err != nil { // the topic was skipped
		return
	}
	isSame := func(t admin.NotifyTarget) bool { return t.Destination == target.String() }
	if w.cluster != nil && slices.ContainsFunc(w.cluster.notified, isSame) {
		p.chores = append(p.chores, "Messages go to "+escape.Line(target.String())+" already. To try that, run dfs notify "+
			"test. If its URL is wrong, see dfs notify ls and dfs notify rm.")
		return
	}
	p.add(step{title: "Tell " + strings.TrimSuffix(target.String(), "/…") + " when something breaks, and send a test.",
		commands: []command{dfs("notify", "add", "-").withSecret("URL", w.Notify), dfs("notify", "test")}})
}
