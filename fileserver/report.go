package fileserver

import (
	"dfs/internal/vocab/lockstate"
	"dfs/wal"
)

// SetCounters adds the operation counters of the file server's front end to the reports to the leader. The function
// is called about once a second, before a lease renewal is sent, so it must not block.
func (f *FileServer) SetCounters(counters func() lockstate.Counters) { f.counters.Store(&counters) }

// reportSource supplies the reports of one session.
type reportSource struct {
	server *FileServer
	log    *wal.Writer
}

// Usage implements lockstate.Source.
func (s reportSource) Usage() lockstate.Usage {
	usage := lockstate.Usage{DirtyBytes: uint64(s.log.Stats().PendingBytes + s.server.DirectWrites().HeldBytes)}
	usage.UnrescuedFiles = uint64(s.server.RescueState().Waiting.Count)
	usage.Refused = s.server.RefusedPrograms()
	if read := s.server.counters.Load(); read != nil {
		usage.Counters = new((*read)())
	}
	return usage
}

// Locate implements lockstate.Source.
func (s reportSource) Locate(ino uint64) lockstate.Entry {
	dir, name := s.server.LastEntry(ino)
	return lockstate.Entry{Dir: dir, Name: name}
}
