package davd

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"golang.org/x/crypto/bcrypt"
	"golang.org/x/sync/semaphore"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/unicode/norm"

	"dfs/internal/cli/serve"
)

// wrongPasswordDelay is how long a wrong password holds up all requests from its address.
const wrongPasswordDelay = time.Second

// checksMax bounds the checks in progress, and so the wrong passwords per second from all addresses together.
const checksMax = 64

var (
	bcryptHash       = regexp.MustCompile(`^(\$2[aby]\$\d\d\$[./A-Za-z0-9]{53})($|:| #)`)
	errWrongPassword = errors.New("wrong user or password")
)

// ReadPasswords returns the hashes of an htpasswd file by user.
func ReadPasswords(path string) (map[string]string, error) {
	hashes := map[string]string{}
	return hashes, serve.ReadLogins(path, func(line string) error {
		user, rest, _ := strings.Cut(line, ":")
		user = userName(strings.TrimSpace(user))
		match := bcryptHash.FindStringSubmatch(strings.TrimSpace(rest))
		switch {
		case user == "" || match == nil:
			return errors.New("not USER:HASH with a bcrypt hash; make the line with: htpasswd -nB USER")
		case strings.ContainsRune(user, utf8.RuneError):
			return errors.New("the user's name is not UTF-8; save the file as UTF-8")
		case hashes[user] != "" && hashes[user] != match[1]:
			return fmt.Errorf("%q has a password already; remove one of the lines", user)
		}
		hashes[user] = match[1]
		_, err := bcrypt.Cost([]byte(match[1]))
		return err
	})
}

// userName gives a name one spelling. Some clients send it in Latin-1.
func userName(name string) string {
	if !utf8.ValidString(name) {
		name, _ = charmap.Windows1252.NewDecoder().String(name)
	}
	return norm.NFC.String(name)
}

// passwords checks logins against a file, which it reads each time.
type passwords struct {
	path     string
	verified sync.Map // from a hash to the digest of its password, since bcrypt is too slow for every request
	checks   *semaphore.Weighted

	mu    sync.Mutex
	turns map[netip.Prefix]*turn
}

// turn lets the requests of one network check their passwords one at a time.
type turn struct {
	lock     *semaphore.Weighted
	requests int // guarded by passwords.mu
}

func newPasswords(path string) *passwords {
	return &passwords{path: path, checks: semaphore.NewWeighted(checksMax), turns: map[netip.Prefix]*turn{}}
}

func (p *passwords) join(network netip.Prefix) *turn {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.turns[network] == nil {
		p.turns[network] = &turn{lock: semaphore.NewWeighted(1)}
	}
	p.turns[network].requests++
	return p.turns[network]
}

func (p *passwords) leave(network netip.Prefix) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.turns[network].requests--
	if p.turns[network].requests == 0 {
		delete(p.turns, network)
	}
}

// check makes right passwords wait for their turn too. Otherwise the lack of a quick reply would reveal a wrong one.
func (p *passwords) check(ctx context.Context, from netip.Addr, user, password string) error {
	network := serve.Network(from)
	turn := p.join(network)
	defer p.leave(network)
	if err := turn.lock.Acquire(ctx, 1); err != nil {
		return err
	}
	defer turn.lock.Release(1)
	if err := p.checks.Acquire(ctx, 1); err != nil {
		return err
	}
	defer p.checks.Release(1)
	hashes, err := ReadPasswords(p.path)
	if err != nil {
		return err
	}
	start, hash := time.Now(), hashes[userName(user)]
	digest := sha256.Sum256([]byte(hash + password))
	if known, _ := p.verified.Load(hash); known == digest {
		return nil
	}
	if bcrypt.CompareHashAndPassword([]byte(hash), []byte(password)) != nil {
		time.Sleep(wrongPasswordDelay - time.Since(start))
		return errWrongPassword
	}
	p.verified.Store(hash, digest)
	return nil
}
