package standby

import (
	"math"

	"dfs/internal/vocab/standbyfeed"
)

// expected keeps each standby's last entry too, by which the standby is judged at its next start.
func (f *fleet) expected(s *situation) standbyfeed.Expected {
	e := standbyfeed.Expected{LogFrom: math.MaxUint64}
	for _, sb := range f.known() {
		if !sb.isObsolete() {
			e.LogFrom = min(e.LogFrom, sb.progress.Synced)
			e.MayRepair = e.MayRepair || !sb.isDraft && !s.hasStopped(sb)
		}
	}
	return e
}
