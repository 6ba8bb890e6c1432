package lockserver

import (
	"fmt"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/version"
)

// versionBytesMax bounds Hello.Version.
const versionBytesMax = 128

// SessionInfo describes a live session and the binary behind it.
type SessionInfo struct {
	Writer   blockstore.WriterID
	Name     string
	Version  string // "" until the session has attached to this leader
	Features blockstore.Features
}

// Sessions lists the live sessions by writer. Only the leader knows them (KindNotLeader).
func (s *Server) Sessions() ([]SessionInfo, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reign == nil {
		return nil, errNotLeader()
	}
	var list []SessionInfo
	s.p.View(func(state *blockstore.State, _ uint64) {
		for _, w := range state.Writers() {
			info := SessionInfo{Writer: w.ID, Name: w.Name}
			if known := s.reign.table.sessions[w.ID]; known != nil {
				info.Version, info.Features = known.version, known.features
			}
			list = append(list, info)
		}
	})
	return list, nil
}

// newHello returns the Hello of a session of this binary.
func newHello(session blockstore.Session) *Hello {
	return &Hello{Writer: session.Writer, Token: session.Token, Version: version.Current(), Features: blockstore.AnnouncedFeatures()}
}

// announced records what a session's Hello says about its binary. The session must be in the table.
func (t *Table) announced(id blockstore.WriterID, first *ClientMsg) {
	h := first.Hello
	t.sessions[id].feed = sessionFeed{isNew: h.Writer == 0}
	t.sessions[id].version, t.sessions[id].features = h.Version, h.Features
}

// checkVersion refuses a client of a distant release, also when it reattaches. The kind makes the client end its
// session, so that it rescues its unsent files, and show the text.
func (s *Server) checkVersion(h *Hello) error {
	name := h.Name
	s.p.View(func(state *blockstore.State, _ uint64) {
		if info, isLive := state.Writer(h.Writer); isLive {
			name = info.Name
		}
	})
	err := version.Check(version.Program{Name: fmt.Sprintf("client %q", name), Version: h.Version}, version.This("the leader"))
	if err == nil {
		return nil
	}
	s.o.Logger.Warn("refused a session", "err", err)
	return errors.New(errors.KindSessionEnded, "%v", err)
}

// checkFeatures refuses a new session that lacks an active feature. The state machine would refuse it too, but does
// not know the versions.
func (s *Server) checkFeatures(h *Hello) error {
	var missing blockstore.Features
	s.p.View(func(state *blockstore.State, _ uint64) { missing = state.Features() &^ h.Features })
	if missing == 0 {
		return nil
	}
	s.o.Logger.Warn("refused a session of an older version", "name", h.Name, "version", h.Version)
	return errors.New(errors.KindSessionEnded, "this client runs dfs %s, which lacks features that the cluster uses (%v); "+
		"the leader runs dfs %s: upgrade the client, or mount with -o via", h.Version, missing, version.Current())
}
