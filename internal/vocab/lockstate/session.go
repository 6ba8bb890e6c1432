// Package lockstate describes sessions and locks for people: what a file server reports to the leader, and what the
// leader shows to operators. Nothing here decides who gets a lock.
//
// Names, host names, mount points, versions and paths are other people's text. Escape them before showing them.
package lockstate

import (
	"fmt"
	"regexp"
	"strconv"
	"time"

	"dfs/internal/base/stats"
)

// State says whether a session is in contact with the leader.
type State string

// The states of a session.
const (
	Active       State = "active"
	Unresponsive State = "unresponsive" // connected, but silent: its process is stopped, or its link is down
	Disconnected State = "disconnected" // it has no connection: its process has probably died
	Awaited      State = "awaited"      // it has not reconnected since a leader change, which delays all grants
	Absent       State = "absent"       // its lease has expired, and it keeps its locks until another session needs one
	Ending       State = "ending"       // it is evicted or fenced, and keeps its locks until its lease expires
)

// Client identifies a session and the process behind it.
type Client struct {
	ID    uint64 `json:"id"`
	Name  string `json:"name"` // as MountName makes it, or such as "file service of node a"
	State State  `json:"state"`
	// LeaseLeft is the time until the session's lease expires, unless the session renews it.
	LeaseLeft time.Duration `json:"lease_left_ns"`
	// AbsentFor is the time since the lease of an absent session expired.
	AbsentFor time.Duration `json:"absent_ns,omitempty"`
}

// String returns one line of printable text.
func (c Client) String() string {
	if c.State == Active || c.State == Absent {
		return fmt.Sprintf("session %d %q (%s)", c.ID, c.Name, StateText(c))
	}
	return fmt.Sprintf("session %d %q (%s, lease expires in %v)", c.ID, c.Name, c.State, c.LeaseLeft.Round(time.Second))
}

// StateText returns a session's state, with the length of an absence.
func StateText(c Client) string {
	if c.State == Absent {
		return fmt.Sprintf("absent for %v", c.AbsentFor.Round(time.Second))
	}
	return string(c.State)
}

// Session is a file server's session: that of a mount, or of a node's service for thin clients.
type Session struct {
	Client
	Host       string        `json:"host,omitempty"` // Host, MountPoint and PID are set for mounts only
	MountPoint string        `json:"mount_point,omitempty"`
	PID        int           `json:"pid,omitempty"`
	Version    string        `json:"version,omitempty"` // empty until the session has connected to this leader
	Lease      time.Duration `json:"lease_ns"`
	Locks      int           `json:"locks"` // that it holds or waits for
	// Usage is the session's last report, or nil if it has sent none to this leader.
	Usage *Usage `json:"usage"`
	// UsageAge is the time since Usage arrived.
	UsageAge time.Duration `json:"usage_age_ns"`
	// CannotAnnounce is always false.
	CannotAnnounce bool `json:"cannot_announce,omitempty"`
}

// Usage is what a file server reports about itself.
type Usage struct {
	DirtyBytes uint64 `json:"dirty_bytes"` // changes that are not durable yet
	// UnrescuedFiles counts the files that an ended session has lost, and that are not in the rescue folder yet.
	UnrescuedFiles uint64 `json:"unrescued_files,omitempty"`
	// Refused has the first RefusedMax programs whose writes the mount refuses.
	Refused []RefusedProgram `json:"refused_programs,omitempty"`
	// Uptime is the age of the session on the file server's clock. The difference of two is the interval for rates.
	Uptime time.Duration `json:"uptime_ns"`
	// Counters is nil if the file server does not count its operations.
	Counters *Counters `json:"counters"`
}

// Counters are cumulative since the start of the file server's process.
type Counters struct {
	ReadBytes    uint64 `json:"read_bytes"`
	WrittenBytes uint64 `json:"written_bytes"`
	// Latency has one observation for each operation.
	Latency stats.Snapshot `json:"latency"`
}

// MountName is the name of a mount's session. The name is replicated, so it outlasts both the mount and the leader.
func MountName(host, dir string, pid int) string {
	return fmt.Sprintf("%s:%s (pid %d)", host, dir, pid)
}

var mountName = regexp.MustCompile(`(?s)^([^/]*):(/.*) \(pid (\d{1,9})\)$`)

// ParseName sets Host, MountPoint and PID if the session has a mount's name.
func (s *Session) ParseName() {
	if m := mountName.FindStringSubmatch(s.Name); m != nil {
		s.Host, s.MountPoint = m[1], m[2]
		s.PID, _ = strconv.Atoi(m[3]) // nine digits fit
	}
}
