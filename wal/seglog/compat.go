package seglog

import "time"

// modeOf names how fs writes, and tells what a durable write took when it was opened.
func modeOf(fs FS) (string, time.Duration) {
	o, ok := fs.(*osFS)
	switch {
	case !ok:
		return "custom", 0
	case o.direct:
		return "O_DIRECT|O_DSYNC", o.syncTime
	}
	return "buffered, fdatasync", o.syncTime
}
