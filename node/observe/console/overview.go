package console

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"

	"dfs/admin"
	"dfs/admin/protection"
	"dfs/blockstore"
	"dfs/internal/base/advice"
	"dfs/internal/client/backupjob"
	"dfs/internal/vocab/lockstate"
	"dfs/pool/report"
)

// sessionRowsMax bounds the sessions in an overview.
const sessionRowsMax = 200

// overview is the reply of /api/overview. Times are Unix milliseconds on the node's clock.
type overview struct {
	Node      string                 `json:"node"`
	Admin     bool                   `json:"admin"`
	Now       int64                  `json:"now"`
	Status    part[statusView]       `json:"status"`
	Sessions  part[sessionsView]     `json:"sessions"`
	Locks     part[*admin.Locks]     `json:"locks"`
	Snapshots part[[]admin.Snapshot] `json:"snapshots"`
	Folders   *part[[]Folder]        `json:"folders,omitempty"`
	History   []point                `json:"history"`
	Events    []event                `json:"events"`
}

// part is a reading as the page gets it.
type part[T any] struct {
	Data      *T     `json:"data"` // nil if no query has succeeded yet
	AgeMillis int64  `json:"age_ms"`
	Error     string `json:"error,omitempty"`
}

func partOf[T, V any](v viewer, r reading[T], view func(T) V) (p part[V]) {
	if !r.at.IsZero() {
		p.Data, p.AgeMillis = new(view(r.value)), time.Since(r.at).Milliseconds()
	}
	if r.err != nil {
		p.Error = v.text(r.err.Error())
	}
	return p
}

// viewer makes the views for one role.
type viewer struct {
	admin bool
	node  string // that serves the page
}

var (
	wordWithSlash   = regexp.MustCompile(`\S*/\S*`)
	notAPath        = regexp.MustCompile(`^(i/o|I/O|input/output|\d+/tcp|[kKMGT]?i?(B|bit)/s)[,.;:)]*$`)
	snapshotCommand = regexp.MustCompile(`dfs snapshot (rm|diff) `) // precedes the names of snapshots
)

const hidden = "[hidden: run dfs console as an admin]"

// text hides paths and snapshots' names from a monitor. They can contain any character, so nothing after their
// beginning is kept.
func (v viewer) text(s string) string {
	if v.admin {
		return s
	}
	if command := snapshotCommand.FindStringIndex(s); command != nil {
		s = s[:command[1]] + hidden
	}
	for _, word := range wordWithSlash.FindAllStringIndex(s, -1) {
		if !notAPath.MatchString(s[word[0]:word[1]]) {
			if quote := strings.IndexByte(s[:word[0]], '"'); quote >= 0 { // a relative path may begin before the word
				word[0] = quote
			}
			return s[:word[0]] + hidden
		}
	}
	return s
}

type statusView struct {
	Cluster      string                `json:"cluster"`
	Verdict      admin.Verdict         `json:"verdict"`
	Full         bool                  `json:"full"`
	Critical     bool                  `json:"critical"`
	Pool         *poolView             `json:"pool"`
	Quotas       []admin.Quota         `json:"quotas"` // nil if unknown
	Cause        string                `json:"cause"`
	Next         string                `json:"next"`
	Warnings     []admin.Warning       `json:"warnings"`
	Shortages    []admin.Warning       `json:"shortages"`
	Protection   []protection.Line     `json:"protection"`
	Checks       checksView            `json:"checks"`
	Space        *admin.Space          `json:"space"`
	OtherMembers string                `json:"other_members"` // their addresses, as the value of --cluster
	Nodes        []nodeView            `json:"nodes"`
	Snapshots    *admin.SnapshotStatus `json:"snapshots"`
	Jobs         []jobView             `json:"jobs"` // nil if unknown
	Encryption   *encryptionView       `json:"encryption,omitempty"`
}

type jobView struct {
	Name     string    `json:"name"`
	Node     string    `json:"node"`
	State    string    `json:"state"`
	LastGood time.Time `json:"last_good,omitzero"`
	Unread   bool      `json:"unread,omitempty"` // the job does not read its backups back
}

type nodeView struct {
	ID        string        `json:"id"`
	Address   string        `json:"address"`
	Role      string        `json:"role"`
	State     admin.State   `json:"state"`
	Voter     bool          `json:"voter"`
	Lag       *uint64       `json:"lag"`
	Replies   bool          `json:"replies"` // if not, the following figures are unknown
	Version   string        `json:"version"`
	UsedBytes uint64        `json:"used_bytes"`
	FreeBytes uint64        `json:"free_bytes"`
	Disks     []report.Disk `json:"disks"`
	Error     string        `json:"error"`
}

func (v viewer) warnings(list []admin.Warning) (shown []admin.Warning) {
	for _, w := range list {
		w.Subject = v.text(w.Subject)
		w.Cause, w.Next = v.text(w.Cause), v.text(w.Next)
		w.Command = "" // Next has it
		shown = append(shown, w)
	}
	return shown
}

func (v viewer) status(s *admin.Status) statusView {
	view := statusView{Cluster: s.Cluster, Verdict: s.Verdict, Full: s.Full, Critical: s.Critical,
		Cause: v.diskText(s.Cause, s.Pool), Next: v.diskText(s.FirstStep(), s.Pool),
		Warnings: v.warnings(s.Warnings), Shortages: v.warnings(s.Shortages), Space: s.Space,
		Protection: v.protection(s), Checks: checksOf(s), Encryption: v.encryption(s.Encryption),
		Jobs: jobsOf(s.BackupJobs), Quotas: v.quotas(s), OtherMembers: v.otherMembers(s)}
	if s.Snapshots != nil {
		snapshots := *s.Snapshots
		snapshots.Error = v.text(snapshots.Error)
		view.Snapshots = &snapshots
	}
	for _, n := range slices.Concat(s.Nodes, s.Others) {
		node := nodeView{ID: n.ID, Address: n.Address, Role: n.Role, State: n.State, Voter: n.Voter, Lag: n.Lag, Error: v.text(n.Error)}
		if d := n.Details; d != nil {
			node.Replies, node.Version, node.Error = true, d.Version, v.text(d.Failure)
			node.UsedBytes, node.FreeBytes = d.DeviceUsedBytes, d.DeviceFreeBytes
		}
		view.Nodes = append(view.Nodes, node)
	}
	v.addPool(&view, s.Pool)
	return view
}

func (v viewer) otherMembers(s *admin.Status) string {
	var addresses []string
	for _, n := range s.Nodes {
		if n.ID != v.node {
			addresses = append(addresses, n.Address)
		}
	}
	if len(addresses) == 0 {
		return ""
	}
	return advice.Addresses(addresses)
}

func jobsOf(jobs []admin.BackupJob) []jobView {
	if jobs == nil {
		return nil
	}
	views := []jobView{}
	for _, j := range jobs {
		unread := j.ReadBack == backupjob.ReadBackNone
		views = append(views, jobView{j.Name, j.Node, j.State(time.Now()), j.LastGood, unread})
	}
	return views
}

func (v viewer) quotas(s *admin.Status) []admin.Quota {
	neverHadOne := s.Leader != nil && !s.Leader.ActiveFeatures.Has(blockstore.FeatureQuotas)
	if s.Quotas == nil && !neverHadOne {
		return nil
	}
	shown := []admin.Quota{}
	for _, q := range s.Quotas {
		if !v.admin {
			q.Path = ""
		}
		shown = append(shown, q)
	}
	return shown
}

type sessionsView struct {
	Total  int          `json:"total"`
	Absent int          `json:"absent"` // of Total
	Rows   []sessionRow `json:"rows"`
}

type sessionRow struct {
	lockstate.Client
	Host       string  `json:"host"`
	MountPoint string  `json:"mount_point"`
	Version    string  `json:"version"`
	Locks      int     `json:"locks"`
	DirtyBytes *uint64 `json:"dirty_bytes"` // nil if the session does not report them
}

// sessionsOf puts the sessions in trouble first, so that the limit does not hide them. Absent ones come last.
func sessionsOf(sessions []admin.Session) sessionsView {
	var troubled, active, absent []sessionRow
	for _, s := range sessions {
		row := sessionRow{Client: s.Client, Host: s.Host, MountPoint: s.MountPoint, Version: s.Version, Locks: s.Locks}
		if s.Usage != nil && s.State != lockstate.Absent { // an absent mount has accepted changes since its last report
			row.DirtyBytes = &s.Usage.DirtyBytes
		}
		switch s.State {
		case lockstate.Active:
			active = append(active, row)
		case lockstate.Absent:
			absent = append(absent, row)
		default:
			troubled = append(troubled, row)
		}
	}
	rows := slices.Concat(troubled, active, absent)
	return sessionsView{Total: len(rows), Absent: len(absent), Rows: rows[:min(len(rows), sessionRowsMax)]}
}

// snapshots lists the newest first. Only admins may list the names.
func (v viewer) snapshots(list []admin.Snapshot) []admin.Snapshot {
	list = append([]admin.Snapshot{}, list...)
	slices.SortFunc(list, func(a, b admin.Snapshot) int { return cmp.Compare(b.Index, a.Index) })
	if !v.admin {
		for i := range list {
			list[i].Name = ""
		}
	}
	return list
}

func (v viewer) events(list []event) []event {
	for i, e := range list {
		list[i].Message, list[i].Details = v.text(e.Message), nil
		for _, d := range e.Details {
			if d.public || v.admin {
				d.Value = v.text(d.Value)
				list[i].Details = append(list[i].Details, d)
			}
		}
	}
	return list
}
