package console

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"dfs/admin"
	"dfs/internal/base/escape"
	"dfs/pool/report"
)

type poolView struct {
	Copies     int         `json:"copies"`
	Parity     int         `json:"parity,omitempty"`
	SavedBytes uint64      `json:"saved_bytes,omitempty"`
	Work       report.Work `json:"work"`
	Standby    string      `json:"standby,omitempty"` // for people
}

// addPool gives each node of view its disks, and appends the storage nodes.
func (v viewer) addPool(view *statusView, p *report.Pool) {
	if p == nil || p.Settling {
		return
	}
	view.Pool = &poolView{Copies: p.Copies, Parity: p.Parity, SavedBytes: p.SavedBytes, Work: p.Work}
	view.Pool.Standby = v.diskText(report.StandbyText(p), p)
	view.Pool.Work.Blocked = v.text(p.Work.Blocked)
	view.Pool.Work.MoveWaits = v.text(p.Work.MoveWaits)
	for _, n := range p.Nodes {
		i := slices.IndexFunc(view.Nodes, func(member nodeView) bool { return member.ID == n.ID })
		if i < 0 {
			node := nodeView{ID: n.ID, Address: n.Address, Role: "storage", State: admin.StateSilent, Version: n.Version}
			if n.Up {
				node.State = admin.StateUp
			}
			i, view.Nodes = len(view.Nodes), append(view.Nodes, node)
		}
		for _, d := range n.Disks {
			d.Problem = v.diskText(d.Problem, p)
			if !v.admin {
				d.Path = ""
			}
			view.Nodes[i].Disks = append(view.Nodes[i].Disks, d)
		}
	}
}

// diskText is text for a message that may name the disks of p, which may be nil. The ends of their paths are known,
// so a monitor can see the command that follows one.
func (v viewer) diskText(s string, p *report.Pool) string {
	if v.admin || p == nil || !strings.Contains(s, "/") {
		return v.text(s)
	}
	var paths []string
	for _, n := range p.Nodes {
		for _, d := range n.Disks {
			if d.Path != "" {
				paths = append(paths, regexp.QuoteMeta(escape.Name(d.Path)), regexp.QuoteMeta(escape.ShellWord(d.Path)))
			}
		}
	}
	wholePath, err := regexp.Compile(`(^|[ (])(?:` + strings.Join(paths, "|") + `)([,.:;)]*(?: |$))`)
	if err != nil || len(paths) == 0 {
		return v.text(s)
	}
	wholePath.Longest()
	return v.text(wholePath.ReplaceAllString(s, "${1}DIR$2"))
}

// noteDisks reports each disk whose state differs between two readings.
func noteDisks(before, after *report.Pool, note func(good bool, message string)) {
	if before == nil || after == nil || before.Settling || after.Settling {
		return
	}
	type diskState struct {
		id    string
		state string
	}
	known := map[diskState]bool{}
	for _, n := range before.Nodes {
		for _, d := range n.Disks {
			known[diskState{d.ID, d.StateText()}] = true
		}
	}
	for _, n := range after.Nodes {
		for _, d := range n.Disks {
			if !known[diskState{d.ID, d.StateText()}] {
				note(d.State.Readable() && !d.Slow, fmt.Sprintf("disk %s of node %s: %s", d.ID, n.ID, d.StateText()))
			}
		}
	}
}
