package share

import (
	"math"
	"time"
)

// DateRange has the first and the last date that a format can hold.
type DateRange struct{ First, Last time.Time }

// Unix32 is the range of an unsigned 32-bit count of seconds since 1970, as in SFTP.
var Unix32 = DateRange{First: time.Unix(0, 0), Last: time.Unix(math.MaxUint32, 0)}

// Nearest returns the date in the range that is nearest to t. A format would wrap any other around, so that a file of
// 1969 seems to be of 2105.
func (r DateRange) Nearest(t time.Time) time.Time {
	switch seconds := t.Unix(); { // Before and After overflow on the largest times that a file can have
	case seconds < r.First.Unix():
		return r.First
	case seconds > r.Last.Unix():
		return r.Last
	}
	return t
}
