package check

import (
	"testing"
	"time"
)

func TestBackdatedReadMayMissOnlyLaterOperations(t *testing.T) {
	var h History
	create := h.Begin(1, Input{Kind: Create})
	create.Done(Output{OK: true})
	look := h.Begin(1, Input{Kind: Stat})
	look.Done(Output{OK: true})
	read := h.Begin(2, Input{Kind: Stat})
	read.Done(Output{OK: false})
	for _, earlier := range []*Operation{read, look, create} {
		read.Backdate(earlier)
		if violation := h.Check(Existence(), time.Minute).Violation; (violation == "") != (earlier == create) {
			t.Errorf("from client %d's %v on: %q", earlier.Client, earlier.Input.Kind, violation)
		}
	}
}
