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
	"unicode/utf8"

	"golang.org/x/crypto/bcrypt"

	"dfs/internal/auth/account"
	"dfs/internal/base/throttle"
	"dfs/share"
)

var bcryptHash = regexp.MustCompile(`^(\$2[aby]\$\d\d\$[./A-Za-z0-9]{53})($|:| #)`)

// ReadPasswords returns the hashes of an htpasswd file by user.
func ReadPasswords(path string) (map[string]string, error) {
	hashes := map[string]string{}
	return hashes, share.ReadLogins(path, func(line string) error {
		user, rest, _ := strings.Cut(line, ":")
		user = account.Normal(strings.TrimSpace(user))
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

// passwords checks logins against a file, which it reads each time.
type passwords struct {
	path     string
	verified sync.Map // from a hash to the digest of its password, since bcrypt is too slow for every request
	guesses  *throttle.Throttle[netip.Prefix]
}

func newPasswords(path string) *passwords {
	return &passwords{path: path, guesses: throttle.New[netip.Prefix](share.WrongPasswordDelay, share.ChecksMax)}
}

func (p *passwords) check(ctx context.Context, from netip.Addr, user, password string) error {
	right, err := p.guesses.Check(ctx, share.Network(from), func() (bool, error) { return p.isRight(user, password) })
	if err == nil && !right {
		return share.ErrWrongLogin
	}
	return err
}

func (p *passwords) isRight(user, password string) (bool, error) {
	hashes, err := ReadPasswords(p.path)
	if err != nil {
		return false, err
	}
	hash := hashes[account.Normal(user)]
	digest := sha256.Sum256([]byte(hash + password))
	if known, _ := p.verified.Load(hash); known == digest {
		return true, nil
	}
	if bcrypt.CompareHashAndPassword([]byte(hash), []byte(password)) != nil {
		return false, nil
	}
	p.verified.Store(hash, digest)
	return true, nil
}
