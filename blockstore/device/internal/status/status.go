// Package status holds a device's identity, progress and fatal error. Only package device sets the fields. Any part
// may call Fail, which is final.
package status

import (
	"log/slog"
	"sync/atomic"

	"dfs/internal/base/errors"
)

// Status is shared by the parts of one device. All fields may be read at any time.
type Status struct {
	Dir      string
	Log      *slog.Logger
	DeviceID [16]byte

	Applied    atomic.Uint64 // the log index of the content
	Incomplete atomic.Bool   // a catch-up has begun and not ended
	Redone     atomic.Bool   // the redo is over, so a block that does not fit has rotted
	Layered    atomic.Bool   // the header's version allows layers

	dead atomic.Pointer[error]
}

// Alive is the error for which the device is dead, nil while it is not.
func (s *Status) Alive() error {
	if err := s.dead.Load(); err != nil {
		return *err
	}
	return nil
}

// Fail makes the device dead: what its files hold is unknown now. It returns the error to tell.
func (s *Status) Fail(what string, cause error) error {
	err := errors.New(errors.KindOf(cause), "device %s: %s failed, this node must stop: %w", s.Dir, what, cause)
	if s.dead.CompareAndSwap(nil, &err) {
		s.Log.Error("device is dead", "dir", s.Dir, "doing", what, "error", cause)
	}
	return err
}
