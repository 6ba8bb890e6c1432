package wizard

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"dfs/cmd/dfs/cli/wizard/dialog"
)

// plan is what one round proposes.
type plan struct {
	steps   []step
	outlook []string // what the box will hold and survive
	chores  []string // what setup leaves to the owner

	hasSequel bool // a second round follows
	isDone    bool // the needed steps have run
}

func (p *plan) add(s step) { p.steps = append(p.steps, s) }

// plan puts the mount before the backup, because a file system exists from its first mount on.
func (w *wizard) plan(ctx context.Context) *plan {
	p := new(plan)
	if w.planMembership(p); w.isStopped() {
		return p
	}
	if w.knowsCluster() {
		w.planPool(p)
		w.planPassphrase(p)
	}
	w.planUpdatedb(p)
	w.planMount(ctx, p)
	if w.knowsCluster() {
		w.planSnapshots(p)
		w.planNotify(p)
		w.planBackup(p)
	}
	if w.isBox() {
		w.describeOutlook(p)
		w.listChores(p)
	}
	return p
}

func (p *plan) show(d *dialog.Dialog) {
	d.Say("The plan:")
	for i, s := range p.steps {
		d.Item(fmt.Sprintf("%3d. ", i+1), strings.Join(s.lines(), "\n"))
	}
	for _, text := range slices.Concat(p.outlook, p.chores) {
		d.Say(text)
	}
}

func (s step) lines() []string {
	lines := append([]string{s.title}, s.details...)
	if s.isFinal {
		lines = append(lines, "CANNOT BE UNDONE. It deletes no file.")
	}
	return lines
}

func comment(text string) string { return dialog.Wrap("# ", "# ", text) + "\n" }

// script is the plan for root's shell. What is no step is a comment.
func (p *plan) script() string {
	parts := []string{comment("The plan of dfs setup. Nothing was changed.") + "set -e\n"}
	for _, s := range p.steps {
		var part strings.Builder
		part.WriteString(comment(strings.Join(s.lines(), "\n")))
		for _, c := range s.commands {
			part.WriteString(c.String() + "\n")
		}
		parts = append(parts, part.String())
	}
	if p.hasSequel {
		parts = append(parts, comment("Then add what the cluster lacks.")+"dfs setup\n")
	}
	for _, text := range slices.Concat(p.outlook, p.chores) {
		parts = append(parts, comment(text))
	}
	return strings.Join(parts, "\n")
}
