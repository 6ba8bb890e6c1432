package fs

import "dfs/internal/base/progress"

// For dfs's own packages: SetLink tells the server about its link to the nodes. Call it before Attach.
func (s *Server) SetLink(link progress.Link) { s.link = link }
