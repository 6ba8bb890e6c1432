package fileserver

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"dfs/blockstore"
	"dfs/fuse"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/jsonfile"
	"dfs/internal/net/cluster"
	"dfs/internal/vocab/away"
	"dfs/lockserver/lockrpc"
)

// A session file's frame is that of package jsonfile.
const (
	sessionFileMagic   = "dfs-session"
	sessionFileVersion = 2
	sessionFileMax     = 64 << 10 // bytes
)

// deadSessionWait bounds the end of a dead predecessor's session; what remains then runs out with its lease.
const deadSessionWait = 10 * time.Second

// sessionFile remembers the session of a file server on its machine's disk. Its
// owner holds a lock on it (flock) as long as the process lives, so whoever gets the
// lock knows that the process that wrote it is dead, and may end its session: what
// that held is free at once, and a mount that crashed is back without waiting for its own old lease. Not so if the file was written before the last
// boot: it may have come with a copy of the disk, and the process live on another machine. Nor while programs have something open in the dead mount: the kernel
// answers them from its caches until the lease is over. The file holds the session's
// secret: it is readable by its owner only.
type sessionFile struct {
	f   *os.File
	log *slog.Logger

	// predecessor is the session that the file named. If that may still be alive, naming it to the leader only keeps it
	// from becoming absent.
	predecessor away.Predecessor

	mu  sync.Mutex
	now sessionRecord // what was written last
}

// sessionRecord is the file's content.
type sessionRecord struct {
	Cluster string `json:"cluster"`
	Writer  uint64 `json:"writer"`
	Token   string `json:"token"`            // 32 hex digits
	Boot    string `json:"boot,omitempty"`   // the kernel's boot_id
	Kernel  int    `json:"kernel,omitempty"` // the number of the FUSE connection that caches what the session answers; 0: none
}

// bootID is another one after each start of the machine, and on each machine; "" if it is not known.
func bootID() string {
	b, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return strings.TrimSpace(string(b))
}

func recordOf(cluster, boot string, session blockstore.Session) sessionRecord {
	return sessionRecord{Cluster: cluster, Writer: uint64(session.Writer), Token: hex.EncodeToString(session.Token[:]), Boot: boot}
}

func encodeSession(r sessionRecord) ([]byte, error) {
	return jsonfile.Encode(sessionFileMagic, sessionFileVersion, r)
}

// decodeSession: KindForeign, KindTooNew, KindCorrupt. Version 1 had no checksum: its fields stand beside the magic.
func decodeSession(b []byte) (r sessionRecord, session blockstore.Session, err error) {
	var first struct {
		Magic   string `json:"magic"`
		Version int    `json:"version"`
		sessionRecord
	}
	if err := json.Unmarshal(b, &first); err != nil || first.Magic != sessionFileMagic || first.Version != 1 {
		if err := jsonfile.Decode(b, sessionFileMagic, sessionFileVersion, &first.sessionRecord); err != nil {
			return r, session, err
		}
	}
	token, err := hex.DecodeString(first.Token)
	if err != nil || len(token) != len(session.Token) {
		return r, session, errors.New(errors.KindCorrupt, "the session's secret is not %d hex digits", 2*len(session.Token))
	}
	session.Writer = blockstore.WriterID(first.Writer)
	copy(session.Token[:], token)
	return first.sessionRecord, session, nil
}

// takeSessionFile takes the file and ends the session that it names; nil with an error if it cannot be used.
func takeSessionFile(ctx context.Context, path string, cl *cluster.Cluster, log *slog.Logger) (*sessionFile, error) {
	s, err := openSessionFile(path, log)
	if err != nil {
		return nil, err
	}
	if err := s.endPredecessor(ctx, cl); err != nil {
		s.f.Close()
		return nil, err
	}
	return s, nil
}

// openSessionFile takes the file; KindBusy where its owner lives.
func openSessionFile(path string, log *slog.Logger) (*sessionFile, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, errors.New(errors.KindOf(err), "the session file's directory: %w", err)
	}
	f, err := lockCurrent(path)
	if errors.Is(err, errors.KindBusy) {
		return nil, errors.New(errors.KindBusy, "%s is held by another process: this mount or node runs already", path)
	}
	if err != nil {
		return nil, errors.New(errors.KindOf(err), "the session file: %w", err)
	}
	return &sessionFile{f: f, log: log}, nil
}

// endPredecessor ends the session that a dead process left in the file. A session that cannot be ended runs out with its
// lease, and what is damaged is overwritten. KindTooNew, KindForeign: the file is not this program's to write.
func (s *sessionFile) endPredecessor(ctx context.Context, cl *cluster.Cluster) error {
	b, err := io.ReadAll(io.NewSectionReader(s.f, 0, sessionFileMax))
	if err != nil || len(b) == 0 {
		return nil
	}
	r, session, err := decodeSession(b)
	if err == nil {
		s.predecessor = away.Predecessor{Writer: uint64(session.Writer), Token: session.Token}
	}
	switch {
	case errors.Is(err, errors.KindTooNew), errors.Is(err, errors.KindForeign):
		return errors.New(errors.KindOf(err), "the session file %s is left alone: %w", s.f.Name(), err)
	case err != nil:
		s.log.Warn("the session file is damaged; the previous session ends when its lease expires", "file", s.f.Name(), "error", err)
		return nil
	case r.Boot != "" && r.Boot != bootID():
		s.log.Info("the session file is from before this machine's start, or from another machine; the previous session ends when its lease expires", "file", s.f.Name())
		return nil
	case r.Kernel != 0 && fuse.Lingers(r.Kernel) && !s.reused(r):
		s.log.Info("programs still use the dead mount and may read its page cache; its session ends when its lease expires", "session", session.Writer)
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, deadSessionWait)
	defer cancel()
	if err := cl.Refresh(ctx); err != nil || (r.Cluster != "" && cl.ID() != "" && cl.ID() != r.Cluster) {
		return nil // another cluster's: nothing to end here
	}
	if err := lockrpc.EndDead(ctx, cl, session); err != nil {
		s.log.Warn("could not end the session of the previous process; it ends when its lease expires", "session", session.Writer, "error", err)
		return nil
	}
	s.log.Info("ended the session of the previous process", "session", session.Writer)
	return nil
}

// reused reports whether another mount has got the number of r's connection since the file was written: then the kernel has this one no more. Session
// files of mounts stand together. (That the number is mounted somewhere tells nothing: it may be a bind mount of the dead one.)
func (s *sessionFile) reused(r sessionRecord) bool {
	own, err := s.f.Stat()
	if err != nil {
		return false
	}
	dir := filepath.Dir(s.f.Name())
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		name := filepath.Join(dir, e.Name())
		other, err := os.Stat(name)
		if err != nil || filepath.Ext(name) != ".json" || !other.ModTime().After(own.ModTime()) || other.Size() > sessionFileMax {
			continue
		}
		b, err := os.ReadFile(name)
		if err != nil {
			continue
		}
		if o, _, err := decodeSession(b); err == nil && o.Boot == r.Boot && o.Kernel == r.Kernel {
			return true
		}
	}
	return false
}

// write remembers session as the owner's.
func (s *sessionFile) write(cluster string, session blockstore.Session) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	kernel := s.now.Kernel
	s.now = recordOf(cluster, bootID(), session)
	s.now.Kernel = kernel
	return s.save()
}

// cachedBy remembers which FUSE connection caches what the owner's sessions answer.
func (s *sessionFile) cachedBy(connection int) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.now.Kernel = connection
	return s.save()
}

func (s *sessionFile) save() error {
	b, err := encodeSession(s.now)
	if err != nil {
		return err
	}
	if err := s.f.Truncate(0); err != nil {
		return err
	}
	_, err = s.f.WriteAt(b, 0)
	return err
}

// close gives the file up; with over, the session has ended and there is nothing to remember.
func (s *sessionFile) close(over bool) {
	if over {
		removeLocked(s.f)
	}
	s.f.Close()
	removeObsolete(filepath.Dir(s.f.Name()))
}
