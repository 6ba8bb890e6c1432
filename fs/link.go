package fs

import (
	"time"

	"dfs/internal/base/progress"
)

// For dfs's own packages: SetLink tells the server about its link to the nodes. Call it before Attach.
func (s *Server) SetLink(link progress.Link) { s.link = link }

// isFar reports whether it pays to read blocks that may not be needed. On a local network, the seeks of a node's disk
// would cost more than the round trips that they save.
func (s *Server) isFar() bool { return progress.IsFar(s.link) }

// overLink lengthens a wait that suits a local network. It allows for a request, a revoke that another far mount
// answers, and jitter.
func (s *Server) overLink(wait time.Duration) time.Duration {
	return wait + min(3*s.link.RoundTrip(), time.Second)
}
