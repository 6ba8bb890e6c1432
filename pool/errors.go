package pool

import (
	"fmt"
	"strings"
)

// UnreadError says which nodes did not supply the data of a read whose time has run out.
type UnreadError struct {
	Addresses []string
	Err       error
}

// Error implements error.
func (e *UnreadError) Error() string {
	return fmt.Sprintf("no data comes from the pool's disks at %s: see dfs status; "+
		"if this machine cannot reach these addresses, mount with --via: %v", strings.Join(e.Addresses, ", "), e.Err)
}

// Unwrap returns the cause.
func (e *UnreadError) Unwrap() error { return e.Err }
