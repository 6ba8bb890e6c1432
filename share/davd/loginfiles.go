package davd

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"dfs/internal/base/hostfile/durable"
)

const loginFileVersion = 1

var loginFileName = regexp.MustCompile(`^[0-9a-f]{64}$`)

// savedLogin is the JSON in a login's file. Without the cookie, it opens nothing.
type savedLogin struct {
	Version int       `json:"version"`
	Account string    `json:"account"`
	Expires time.Time `json:"expires"`
	Sealed  []byte    `json:"sealed"` // by Accounts.Seal, with the cookie as the secret
}

// loginFiles is a directory with a file for each login of a browser, named by the cookie's digest. "" keeps nothing.
type loginFiles string

// read returns the logins that it can read. It removes a damaged file or one of another version, whose user must log in
// again. Otherwise that file could make the login valid after a logout.
func (dir loginFiles) read() (map[cookieDigest]savedLogin, error) {
	entries, err := os.ReadDir(string(dir))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	logins := map[cookieDigest]savedLogin{}
	for _, entry := range entries {
		if !loginFileName.MatchString(entry.Name()) {
			continue
		}
		digest := cookieDigest(entry.Name())
		var l savedLogin
		content, readErr := os.ReadFile(dir.pathOf(digest))
		if readErr == nil && json.Unmarshal(content, &l) == nil && l.Version == loginFileVersion {
			logins[digest] = l
		} else {
			err = errors.Join(err, readErr, dir.remove(digest))
		}
	}
	return logins, err
}

func (dir loginFiles) pathOf(digest cookieDigest) string {
	return filepath.Join(string(dir), string(digest))
}

func (dir loginFiles) write(digest cookieDigest, l savedLogin) error {
	content, err := json.Marshal(l)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(string(dir), 0o700); err != nil {
		return err
	}
	return durable.WriteFile(string(dir), string(digest), content)
}

// remove is durable when it returns.
func (dir loginFiles) remove(digest cookieDigest) error {
	if dir == "" {
		return nil
	}
	if _, err := os.Lstat(dir.pathOf(digest)); isMissing(err) { // the login was never saved
		return nil
	}
	if err := os.Remove(dir.pathOf(digest)); err != nil && !isMissing(err) {
		return err
	}
	return durable.SyncDir(string(dir))
}
