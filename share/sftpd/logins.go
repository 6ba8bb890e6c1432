package sftpd

import (
	"context"
	"errors"
	"net"
	"slices"

	"golang.org/x/crypto/ssh"

	"dfs/share"
)

// entrance is the key under which a login's ssh.Permissions hold an enterFunc.
type entrance struct{}

// enterFunc completes a login after the handshake. A client may offer keys that it does not own, and the library
// returns the permissions of the one whose signature it has verified.
type enterFunc func() (*share.User, error)

func admitting(enter enterFunc) *ssh.Permissions {
	return &ssh.Permissions{ExtraData: map[any]any{entrance{}: enter}}
}

func admittingUser(user *share.User) *ssh.Permissions {
	return admitting(func() (*share.User, error) { return user, nil })
}

func userOf(conn *ssh.ServerConn) (*share.User, error) {
	return conn.Permissions.ExtraData[entrance{}].(enterFunc)()
}

// configFor returns the configuration of one connection, whose checks end with ctx.
func (s *Server) configFor(ctx context.Context, conn net.Conn) *ssh.ServerConfig {
	config := s.config
	if s.opt.Accounts == nil {
		config.PublicKeyCallback = s.checkAuthorizedKey
		return &config
	}
	config.MaxAuthTries = accountTriesMax
	config.PublicKeyCallback = func(client ssh.ConnMetadata, key ssh.PublicKey) (*ssh.Permissions, error) {
		enter, err := s.opt.Accounts.OfferKey(ctx, client.User(), key.Marshal())
		if errors.Is(err, share.ErrWrongLogin) {
			err = errUnknownKey(key)
		}
		return admitting(enter), err
	}
	config.PasswordCallback = func(client ssh.ConnMetadata, password []byte) (*ssh.Permissions, error) {
		user, err := s.opt.Accounts.ByPassword(ctx, share.Peer(conn.RemoteAddr().String()), client.User(), string(password))
		return admittingUser(user), err
	}
	config.KeyboardInteractiveCallback = func(client ssh.ConnMetadata, ask ssh.KeyboardInteractiveChallenge,
	) (*ssh.Permissions, error) {
		answers, err := ask("", "", []string{"Password: "}, []bool{false}) // the library checks the number of answers
		if err != nil {
			return nil, err
		}
		return config.PasswordCallback(client, []byte(answers[0]))
	}
	return &config
}

func errUnknownKey(key ssh.PublicKey) error {
	return errors.New("unknown key " + ssh.FingerprintSHA256(key))
}

func (s *Server) checkAuthorizedKey(_ ssh.ConnMetadata, key ssh.PublicKey) (*ssh.Permissions, error) {
	known, err := ReadKeys(s.opt.AuthorizedKeys)
	if err == nil && !slices.Contains(known, ssh.FingerprintSHA256(key)) {
		err = errUnknownKey(key)
	}
	return admittingUser(s.only), err
}
