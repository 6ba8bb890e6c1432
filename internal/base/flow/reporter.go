package flow

import (
	"fmt"
)

// Reporter receives what a run has to say. Either function may be nil. Calls do not overlap.
type Reporter struct {
	// Progress gets the bytes of blocks that are done, and their expected total or 0.
	Progress func(done, total uint64)
	// Notice gets a sentence for the user.
	Notice func(text string)
}

// Advance calls Progress.
func (r Reporter) Advance(done, total uint64) {
	if r.Progress != nil {
		r.Progress(done, total)
	}
}

// Noticef calls Notice.
func (r Reporter) Noticef(format string, args ...any) {
	if r.Notice != nil {
		r.Notice(fmt.Sprintf(format, args...))
	}
}
