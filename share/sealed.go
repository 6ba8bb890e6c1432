package share

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"

	"google.golang.org/protobuf/proto"

	"dfs/internal/auth/account"
	"dfs/internal/wire/accountpb"
)

// sealer returns AES-256-GCM with a key that is derived from secret.
func sealer(secret string) (cipher.AEAD, error) {
	key, err := hkdf.Key(sha256.New, []byte(secret), nil, "dfs sealed login 1", 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// Seal encrypts a user's ticket, so that Resume can continue the login in another process. secret must be random. A login
// that has ended gives ErrWrongLogin.
func (a *Accounts) Seal(user *User, secret string) ([]byte, error) {
	a.mu.Lock()
	l := a.logins[account.ID(user.Account)]
	a.mu.Unlock()
	if l == nil || l.User != user {
		return nil, ErrWrongLogin
	}
	grant, err := proto.Marshal(l.grant)
	if err != nil {
		return nil, err
	}
	aead, err := sealer(secret)
	if err != nil {
		return nil, err
	}
	return aead.Seal(nil, nil, grant, nil), nil
}

// Resume returns the user of a sealed login. It gives ErrWrongLogin if the secret does not fit, or if the account has
// changed since. After any other error, a later call may succeed.
func (a *Accounts) Resume(ctx context.Context, sealed []byte, secret string) (*User, error) {
	aead, err := sealer(secret)
	if err != nil {
		return nil, err
	}
	var grant accountpb.Login
	if plain, err := aead.Open(nil, nil, sealed, nil); err != nil || proto.Unmarshal(plain, &grant) != nil {
		return nil, ErrWrongLogin
	}
	ended, err := a.leader.FindEnded(ctx, []string{grant.GetTicket()})
	if err != nil {
		return nil, err
	}
	if len(ended) > 0 {
		return nil, ErrWrongLogin
	}
	l, err := a.enter(ctx, &grant)
	if err != nil {
		return nil, err
	}
	return l.User, nil
}
