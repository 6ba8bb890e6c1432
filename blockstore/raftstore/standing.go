package raftstore

import (
	"log/slog"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// leaderlessWarn is after how long without a leader a node says so.
const leaderlessWarn = 10 * time.Second

// standing is what a node last said of its place in the cluster.
type standing struct {
	view    *clusterView
	address string // Options.Advertise
	log     *slog.Logger

	removed bool      // it said that it was removed
	alone   time.Time // since when it knows no leader; zero: it knows one
	said    bool      // it said that it knows none
}

// lookAround says, once each time, that this node was removed, or that it hears of no leader: raft itself goes on in silence.
func (s *standing) lookAround(now time.Time) {
	id := s.view.self.ServerID()
	conf := s.view.configuration().Servers
	removed := len(conf) > 0 && !slices.ContainsFunc(conf, func(m raft.Server) bool { return m.ID == id })
	if removed && !s.removed {
		s.log.Warn("this node was removed from its cluster and takes part in nothing: stop it, or add it again (dfs node add)", "cluster", s.view.self.Cluster(), "address", s.address)
	}
	s.removed = removed
	switch {
	case removed || s.view.Leadership().Leader != "":
		s.alone, s.said = time.Time{}, false
	case s.alone.IsZero():
		s.alone = now
	case !s.said && now.Sub(s.alone) >= leaderlessWarn:
		s.said = true
		s.log.Warn("this node hears of no leader: does a majority of the others run and reach it, and is it still a member? (dfs node ls)", "members", s.view.peerAddresses(), "for", now.Sub(s.alone))
	}
}
