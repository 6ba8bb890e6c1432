package share

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path"

	"golang.org/x/sync/semaphore"
	"golang.org/x/sys/unix"

	"dfs/internal/auth/account"
	"dfs/internal/client/fileconn"
	"dfs/internal/vocab/away"
	"dfs/posixclient"
)

// The limits of an account on one share.
const (
	// SessionsMax bounds its SFTP sessions.
	SessionsMax = 32
	// WalksMax bounds its zips and its searches of the snapshots.
	WalksMax = 2
)

// User is whom a request acts as: an account that has logged in, a public link, or the one identity of a share.
type User struct {
	Account  string // "" for a share with one identity
	Files    *posixclient.Client
	Sessions *semaphore.Weighted // has SessionsMax places; nil without an account
	Walks    *semaphore.Weighted // has WalksMax places; nil without an account

	uid    uint32
	ticket string
	life   context.Context
	mover  *Mover
	// whenCopied is the hook of Mover.move. Only MoveWithLinks sets it.
	whenCopied func() error
}

// OneIdentity returns the User of a share without accounts.
func OneIdentity(files *posixclient.Client) *User {
	return &User{Files: files, life: context.Background(), mover: &Mover{}}
}

// IsAccount is false for a share with one identity.
func (u *User) IsAccount() bool { return u.Account != "" }

// Owns reports whether a file is the account's.
func (u *User) Owns(info os.FileInfo) bool {
	stat, _ := posixclient.StatOf(info)
	return stat.UID == u.uid
}

// WhileLoggedIn returns a context that ends when the account is changed or removed. Files fails from then on.
func (u *User) WhileLoggedIn() context.Context { return u.life }

// ForOptionalWork returns the same user for background work that ends no mount's absence. Its calls end with ctx.
func (u *User) ForOptionalWork(ctx context.Context) *User {
	optional := *u
	optional.Files = u.Files.WithContext(away.Optional(ctx))
	return &optional
}

// StartDir is where relative paths begin. That is an account's home if it can enter that, and else the root.
func (u *User) StartDir() string {
	if !u.IsAccount() {
		return "/"
	}
	home := u.Home()
	if err := u.Files.Access(home, unix.X_OK); errors.Is(err, os.ErrNotExist) || errors.Is(err, os.ErrPermission) {
		return "/"
	}
	return home
}

// IsRefusedAtTop reports whether err denies an account a change of a name in the root, which holds only the homes.
func (u *User) IsRefusedAtTop(name string, err error) bool {
	return u.IsAccount() && errors.Is(err, os.ErrPermission) && path.Dir(path.Join("/", name)) == "/"
}

// TopAdvice explains such a refusal. prefix is the path of the share's URL, or "".
func (u *User) TopAdvice(prefix string) string {
	return fmt.Sprintf("the top folder is read-only: use %s/%s/ or %[1]s/%[3]s/", prefix, u.Account, account.Shared)
}

// ReadDir returns up to n further entries of an open directory, or io.EOF. In an account's root, and in that of each
// snapshot, it leaves out what the account cannot enter. It also leaves out hidden directories.
func (u *User) ReadDir(dir *posixclient.File, n int) (page []os.FileInfo, _ error) {
	for len(page) == 0 {
		entries, err := dir.ReadDir(n)
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			if isHidden, err := u.hides(dir, e.Name()); err != nil {
				return nil, err
			} else if isHidden {
				continue
			}
			info, err := e.Info()
			if err != nil {
				return nil, err
			}
			if isClosed, err := u.isClosedTop(dir, e.Name()); err != nil {
				return nil, err
			} else if !isClosed {
				page = append(page, info)
			}
		}
	}
	return page, nil
}

// isClosedTop reports whether an entry of dir lies in the root, and the account cannot enter it.
func (u *User) isClosedTop(dir *posixclient.File, name string) (bool, error) {
	const rootIno = 1
	if !u.IsAccount() || dir.Ino() != rootIno {
		return false, nil
	}
	err := u.Files.Access(dir.Name()+"/"+name, unix.X_OK)
	if errors.Is(err, os.ErrPermission) || errors.Is(err, os.ErrNotExist) {
		return true, nil
	}
	return false, err
}

// Scan is files.Scan without the entries that ReadDir leaves out. files is as for ReadPages.
func (u *User) Scan(files *posixclient.Client, scan fileconn.Scan, use func([]fileconn.Found) error) error {
	return files.Scan(scan, func(dir *posixclient.File, page []fileconn.Found) error {
		var shown []fileconn.Found
		for _, e := range page {
			isLeftOut, err := u.hides(dir, e.Name)
			if err == nil && !isLeftOut {
				isLeftOut, err = u.isClosedTop(dir, e.Name)
			}
			if err != nil {
				return err
			}
			if !isLeftOut {
				shown = append(shown, e)
			}
		}
		return use(shown)
	})
}

// ReadPages passes a directory's entries to use, n at a time and in the directory's order. Only the last page can be
// short, unless ReadDir leaves entries out. files is u.Files, or a client that is derived from it.
func (u *User) ReadPages(files *posixclient.Client, dir string, n int, use func([]os.FileInfo) error) error {
	f, err := files.Open(dir, os.O_RDONLY|posixclient.OpenDirectory, 0)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	for {
		page, err := u.ReadDir(f, n)
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		if err := use(page); err != nil {
			return err
		}
	}
}

// Move is Mover.Move. What an account moves into the shared folder becomes the household's.
func (u *User) Move(ctx context.Context, from, to string, flags uint32) error {
	err := u.mover.move(ctx, u.Files, from, to, flags, u.whenCopied)
	if err == nil || errors.Is(err, ErrSourceRemains) {
		u.arrived(from, to)
	}
	return err
}

// Link makes a hard link, and treats its file as Move does.
func (u *User) Link(from, to string) error {
	err := u.Files.Link(from, to)
	if err == nil {
		u.arrived(from, to)
	}
	return err
}

// arrived only logs a failure, because the name exists already.
func (u *User) arrived(from, to string) {
	if !u.IsAccount() {
		return
	}
	if err := u.widenIfArrived(from, to); err != nil {
		slog.Warn("other accounts may be unable to change what was moved into the shared folder",
			"account", u.Account, "path", to, "error", err)
	}
}
