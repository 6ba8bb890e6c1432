package metrics

import (
	"errors"
	"fmt"
	"time"
)

// replyAgeMax is how long a storage node counts as ready after the leader's last reply.
const replyAgeMax = 5 * time.Second

// Storage is one reading of a storage node's figures. The leader exports those of the disks.
type Storage struct {
	LastReply          time.Time // of the leader, to a report
	Failure            error     // of the last report
	CertificateExpires time.Time // zero on a plain cluster
}

// Alive returns nil, because a storage node outlives its disks.
func (Storage) Alive() error { return nil }

// Ready returns an error unless the leader accepts the node's reports.
func (s Storage) Ready() error {
	switch {
	case time.Since(s.LastReply) < replyAgeMax:
		return nil
	case s.Failure != nil:
		return fmt.Errorf("the storage node cannot report to the leader: %w", s.Failure)
	}
	return errors.New("the storage node is waiting for a leader")
}

func (s Storage) export(out sink) {
	out.flag("storage_ready", "Whether /readyz succeeds.", s.Ready() == nil)
	out.certificate(s.CertificateExpires)
}
