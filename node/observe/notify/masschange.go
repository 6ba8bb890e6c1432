package notify

import (
	"strings"
	"time"

	"dfs/admin"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
)

// MassChange says that many files were deleted or overwritten. The JSON form is stored, and is part of a webhook's body.
type MassChange struct {
	Time         time.Time `json:"time"` // when it was noticed
	Bytes        uint64    `json:"bytes"`
	Snapshot     string    `json:"snapshot"` // has the files
	SnapshotTime time.Time `json:"snapshot_time"`
	Address      string    `json:"address,omitempty"` // of a cluster without TLS, which commands must name
}

// Compose returns the message with which node reports c, and s after it.
func (c *MassChange) Compose(node string, s *admin.Status, now time.Time) Message {
	return complete(Message{Event: Mass, Node: node, MassChange: c}, s, now)
}

func (c *MassChange) headline() string {
	return "at least " + parse.SizeText(c.Bytes) + " of files were deleted or overwritten"
}

// Text says what has happened, and how to undo it.
func (c *MassChange) Text() string {
	operands := escape.ShellWord(c.Snapshot)
	if strings.HasPrefix(c.Snapshot, "-") || strings.Contains(c.Snapshot, ":") { // or it would be a flag or the cluster
		operands = "-- " + operands
	}
	if c.Address != "" {
		operands = "-c " + escape.ShellWord(c.Address) + " " + operands
	}
	return escape.Sprintf(`Before %s UTC, %s.
The snapshot %s of %s UTC has them, until it is removed or expires.
If that was not meant, stop what did it. Then, as root, list the changes:
  dfs snapshot diff %[5]s
To bring back the deleted files, and change no others:
  dfs snapshot restore --only-missing %[5]s /
To also return every changed file to its old version:
  dfs snapshot restore --keep-added %[5]s /
Give a folder in place of / to spare the rest, above all running databases.
`, c.Time.Format(time.DateTime), c.headline(), c.Snapshot, c.SnapshotTime.Format(time.DateTime), operands)
}
