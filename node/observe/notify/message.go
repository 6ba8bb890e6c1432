package notify

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"dfs/admin"
	"dfs/internal/base/escape"
)

// Event is the reason for a message.
type Event string

// The events.
const (
	Problem  Event = "problem"     // something new has gone wrong
	Reminder Event = "reminder"    // what was reported still lasts
	Resolved Event = "resolved"    // all is well again
	Majority Event = "majority"    // the sender has a leader again, but other problems remain
	Unlock   Event = "unlock"      // a member has given a locked member its secret
	Mass     Event = "mass_change" // many files were deleted or overwritten
	Test     Event = "test"
)

const titleBytesMax = 150

// Message is one notification. Its JSON form is the body of a webhook, so fields are only ever added.
type Message struct {
	Event      Event           `json:"event"`
	Cluster    string          `json:"cluster"`
	Node       string          `json:"node"` // the sender
	Time       time.Time       `json:"time"`
	Verdict    admin.Verdict   `json:"verdict"`
	Critical   bool            `json:"critical"`
	Full       bool            `json:"full"`
	Cause      string          `json:"cause"`
	Next       string          `json:"next"`
	Faults     []admin.Warning `json:"faults"`
	Warnings   []admin.Warning `json:"warnings"`
	Shortages  []admin.Warning `json:"shortages,omitempty"`
	Unlocks    []admin.Unlock  `json:"unlocks,omitempty"`
	MassChange *MassChange     `json:"mass_change,omitempty"`
	Title      string          `json:"title"`
	Text       string          `json:"text"`
}

// Compose returns the message with which node reports s. Only the event Unlock has unlocks.
func Compose(event Event, node string, s *admin.Status, now time.Time, unlocks ...admin.Unlock) Message {
	return complete(Message{Event: event, Node: node, Unlocks: unlocks}, s, now)
}

// complete adds the status and the words to a message that has its event, its sender and its news.
func complete(news Message, s *admin.Status, now time.Time) Message {
	m := Message{Event: news.Event, Cluster: s.Cluster, Node: news.Node, Time: now.UTC().Truncate(time.Second),
		Verdict: s.Verdict, Critical: s.Critical, Full: s.Full, Cause: s.Cause, Next: s.Next, Shortages: s.Shortages,
		Faults: append([]admin.Warning{}, s.Faults...), Warnings: append([]admin.Warning{}, s.Warnings...),
		Unlocks: news.Unlocks, MassChange: news.MassChange}
	// A mail reader would decode a name that looks like an encoded word of RFC 2047.
	title := strings.ReplaceAll(fmt.Sprintf("dfs %.8s: %s", s.Cluster, m.headline()), "=?", "= ?")
	m.Title = escape.Shorten(escape.Line(title), titleBytesMax)
	var text strings.Builder
	paragraph := func(cause, next string) {
		text.WriteString(escape.Line(cause) + "\n")
		if next != "" {
			text.WriteString("Next: " + escape.Line(next) + "\n")
		}
		text.WriteString("\n")
	}
	if m.Event == Mass {
		text.WriteString(m.MassChange.Text() + "\n")
	}
	if m.Event == Test {
		paragraph("This is a test of dfs notify.", "")
	}
	for _, id := range m.unlockedNodes() {
		paragraph(m.unlockText(id), "if you did not restart it and the power did not fail, it may be stolen: "+
			"run dfs node remove "+escape.ShellWord(id))
	}
	verdict := *s
	verdict.Next = ""
	paragraph(verdict.Summary(), s.Next)
	for _, f := range slices.Concat(s.Faults, s.Shortages) {
		if f.Next != s.Next {
			paragraph(f.Cause, f.Next)
		}
	}
	for _, w := range s.Warnings {
		paragraph("warning: "+w.Cause, w.Next)
	}
	fmt.Fprintf(&text, "Sent by node %s of cluster %s at %s UTC.\n", escape.Line(m.Node), s.Cluster, m.Time.Format(time.DateTime))
	m.Text = text.String()
	return m
}

func (m Message) headline() string {
	switch m.Event {
	case Test:
		return "test message"
	case Resolved:
		return "all is well again"
	case Majority:
		return "node " + m.Node + " has a leader again"
	case Unlock:
		return "unlocked: " + strings.Join(m.unlockedNodes(), ", ")
	case Mass:
		return m.MassChange.headline()
	case Reminder:
		return "reminder: " + m.worst()
	}
	return m.worst()
}

// unlockedNodes names each node once.
func (m Message) unlockedNodes() (ids []string) {
	for _, u := range m.Unlocks {
		ids = append(ids, u.Node)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

func (m Message) unlockText(id string) string {
	var handouts []string
	for _, u := range m.Unlocks {
		if u.Node == id {
			handouts = append(handouts, fmt.Sprintf("by node %s at %s UTC, from the address %s",
				u.By, u.Time.UTC().Format(time.DateTime), u.From))
		}
	}
	return "node " + id + " was unlocked " + strings.Join(handouts, ", and ")
}

// IsStoreFailure reports whether a status blames the disk of a lone member's store. No pool disk takes a cluster down.
func IsStoreFailure(verdict admin.Verdict, faults []admin.Warning) bool {
	return verdict == admin.Down && len(faults) > 0 && faults[0].Kind == admin.FaultDisk
}

func (m Message) worst() string {
	switch {
	case IsStoreFailure(m.Verdict, m.Faults):
		return "the store's disk has failed on " + m.Node
	case m.Verdict == admin.Down:
		return "down: node " + m.Node + " reaches no leader"
	case m.Critical && len(m.Faults) > 0:
		return "CRITICAL: " + m.Faults[0].Cause
	case m.Full:
		return m.Cause
	case len(m.Faults) > 0:
		return "degraded: " + m.Faults[0].Cause
	case m.Verdict == admin.Healthy && len(m.Warnings) > 0:
		return "warning: " + m.Warnings[0].Cause
	}
	return string(m.Verdict) + ": " + m.Cause
}

func (m Message) isUrgent() bool { return m.Critical || m.Full || m.Verdict == admin.Down }
