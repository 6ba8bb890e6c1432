package fs

// LastEntry returns the directory and the name under which the server last saw an inode, or 0 and "". It reads only
// memory and waits for no cluster lock, so the entry may be out of date.
func (s *Server) LastEntry(ino uint64) (dir uint64, name string) {
	ss := s.latest()
	if ss == nil {
		return 0, ""
	}
	ss.nodes.mu.Lock()
	defer ss.nodes.mu.Unlock()
	if n := ss.nodes.byIno[ino]; n != nil {
		if at := n.at.Load(); at != nil {
			return at.dir, at.name
		}
	}
	return 0, ""
}

// noteEntry records the name of an inode whose lock may have to be waited for.
func (c *inodeCache) noteEntry(ino uint64, at entryAt) {
	n := c.get(ino)
	n.seen(at)
	c.put(n)
}
