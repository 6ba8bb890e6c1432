// Package sleep carries the news that this machine is about to suspend or hibernate, from package logind to the layers
// of a mount.
package sleep

import (
	"context"
	"time"
)

// Notice announces a sleep.
type Notice struct {
	// Delay is how long the machine waits for the receiver. It is 0 if the machine does not wait.
	Delay time.Duration
}

// CanceledKey is the key of a context's value that is true once a sleep has canceled that context.
type CanceledKey struct{}

// HasCanceled reports whether ctx has ended because of a sleep. The machine cannot sleep until the call returns, so any
// clean-up must be brief.
func HasCanceled(ctx context.Context) bool {
	canceled, _ := ctx.Value(CanceledKey{}).(bool)
	return canceled
}
