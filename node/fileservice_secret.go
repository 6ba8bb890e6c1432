package node

import (
	"crypto/rand"
	"log/slog"
	"sync"
	"time"

	"dfs/internal/auth/pki"
)

const (
	ticketLabel = "dfs file tickets 1"
	// secretReload is how long a secret is used before the CA key is read again, which a rotation replaces.
	secretReload = 5 * time.Second
)

// ticketSecret derives filerpc.Options.Secret from the CA key, which every node has and no client.
type ticketSecret struct {
	dir string
	log *slog.Logger

	mu     sync.Mutex
	secret []byte
	loaded time.Time
}

// ticketSecretOf returns nil for a node that stores no credentials.
func ticketSecretOf(opt *Options) func() []byte {
	if opt.Credentials == nil || opt.Credentials.Dir() == "" {
		return nil
	}
	return (&ticketSecret{dir: opt.Credentials.Dir(), log: opt.Logger, secret: []byte(rand.Text())}).get
}

func (s *ticketSecret) get() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.loaded) < secretReload {
		return s.secret
	}
	s.loaded = time.Now()
	var secret []byte
	ca, err := pki.LoadCA(s.dir)
	if err == nil {
		secret, err = ca.Secret(ticketLabel)
	}
	if err != nil {
		s.log.Warn("cannot read the CA key: clients with a certificate may lose open files at a failover", "error", err)
		return s.secret
	}
	s.secret = secret
	return secret
}
