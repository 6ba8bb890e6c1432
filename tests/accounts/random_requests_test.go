package accounts

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/internal/auth/account"
)

// attempt is a request with its outcome.
type attempt struct {
	request  string // has all marks that were sent
	received string
	ok       bool
	// onMount does the same read on the mount, and must succeed if the request has. It is nil for a change.
	onMount func() error
}

// verb is a kind of request. send gets an existing path, and another that may be new.
type verb struct {
	name   string
	weight int
	send   func(t *testing.T, a *actor, name, other string) attempt
}

var verbs = slices.Concat(protocolVerbs, pageVerbs)

var protocolVerbs = []verb{
	{"get", 3, func(_ *testing.T, a *actor, name, _ string) attempt {
		text, err := a.sftp.get(name)
		return a.sftpOutcome(err, hasContent(name, text), name)
	}},
	{"readdir", 3, func(_ *testing.T, a *actor, name, _ string) attempt {
		_, err := a.sftp.ReadDir(name)
		return a.sftpOutcome(err, accessible(name, unix.R_OK), name)
	}},
	{"stat", 1, func(_ *testing.T, a *actor, name, _ string) attempt {
		_, err := a.sftp.Stat(name)
		return a.sftpOutcome(err, accessible(name, unix.F_OK), name)
	}},
	{"lstat", 1, func(_ *testing.T, a *actor, name, _ string) attempt {
		_, err := a.sftp.Lstat(name)
		return a.sftpOutcome(err, hasEntry(name), name)
	}},
	{"statvfs", 1, func(_ *testing.T, a *actor, name, _ string) attempt {
		_, err := a.sftp.StatVFS(name)
		return a.sftpOutcome(err, accessible(name, unix.F_OK), name)
	}},
	{"readlink and realpath", 2, func(_ *testing.T, a *actor, name, _ string) attempt {
		_, _ = a.sftp.ReadLink(name) // the marks in the reply count
		_, err := a.sftp.RealPath(name)
		return a.sftpOutcome(err, func() error { return nil }, name)
	}},
	{"put", 3, func(_ *testing.T, a *actor, _, name string) attempt {
		text, flags := a.mark("text"), pick(a.round, os.O_TRUNC, os.O_APPEND, os.O_EXCL)
		return a.sftpOutcome(a.sftp.put(name, text, os.O_CREATE|flags), nil, name, text, flags)
	}},
	{"truncate", 1, func(_ *testing.T, a *actor, name, _ string) attempt {
		return a.sftpOutcome(a.sftp.Truncate(name, 0), nil, name)
	}},
	{"mkdir", 2, func(_ *testing.T, a *actor, _, name string) attempt {
		return a.sftpOutcome(a.sftp.Mkdir(name), nil, name)
	}},
	{"remove", 2, func(_ *testing.T, a *actor, name, _ string) attempt {
		return a.sftpOutcome(a.sftp.Remove(name), nil, name)
	}},
	{"rename", 4, func(_ *testing.T, a *actor, name, other string) attempt {
		return a.sftpOutcome(pick(a.round, a.sftp.Rename, a.sftp.PosixRename)(name, other), nil, name, other)
	}},
	{"link", 3, func(_ *testing.T, a *actor, name, other string) attempt {
		return a.sftpOutcome(a.sftp.Link(name, other), nil, name, other)
	}},
	{"symlink", 2, func(_ *testing.T, a *actor, name, other string) attempt {
		return a.sftpOutcome(a.sftp.Symlink(name, other), nil, name, other)
	}},
	{"chmod", 3, func(_ *testing.T, a *actor, name, _ string) attempt {
		mode := pick[os.FileMode](a.round, 0o700, 0o700, 0o711, 0o744, 0o755, 0o733, 0o777, os.ModeSticky|0o777)
		return a.sftpOutcome(a.sftp.Chmod(name, mode), nil, name, mode)
	}},
	{"chown", 2, func(_ *testing.T, a *actor, name, _ string) attempt {
		id := pick(a.round, a.actors...).UID
		uid, gid := pick(a.round, a.UID, a.UID, a.UID, id, 0), pick(a.round, a.UID, account.SharedGID, id, 0)
		return a.sftpOutcome(a.sftp.Chown(name, uid, gid), nil, name, uid, gid)
	}},
	{"chtimes", 1, func(_ *testing.T, a *actor, name, _ string) attempt {
		when := time.Unix(a.rand.Int64N(1e9), 0)
		return a.sftpOutcome(a.sftp.Chtimes(name, when, when), nil, name)
	}},

	{"GET", 3, func(t *testing.T, a *actor, name, _ string) attempt {
		r, outcome := a.http(t, "GET "+a.encode(name), "")
		outcome.onMount = accessible(path.Clean(name), unix.R_OK)
		if r.Header.Get("ETag") != "" {
			outcome.onMount = hasContent(path.Clean(name), r.body)
		}
		return outcome
	}},
	{"HEAD", 1, reading("HEAD", "", unix.R_OK)},
	{"OPTIONS", 1, func(t *testing.T, a *actor, name, _ string) attempt {
		r, outcome := a.http(t, "OPTIONS "+a.encode(name), "")
		outcome.onMount = func() error { return nil }
		if saysItExists := strings.Contains(r.Header.Get("Allow"), "GET"); saysItExists {
			outcome.onMount = accessible(path.Clean(name), unix.F_OK)
		}
		return outcome
	}},
	{"PROPFIND", 3, reading("PROPFIND", "", unix.F_OK)},
	{"?list", 3, reading("GET", "?list", unix.R_OK)},
	{"?zip", 3, reading("GET", "?zip", unix.R_OK)},
	{"?deleted", 3, reading("GET", "?deleted", unix.R_OK)},
	{"?versions", 2, func(t *testing.T, a *actor, name, _ string) attempt {
		r, outcome := a.http(t, "GET "+a.encode(name)+"?versions", "")
		outcome.onMount = func() error { return nil }
		if outcome.ok && strings.Contains(r.body, `"href"`) {
			outcome.onMount = accessible(parseHistory(t, r).Versions[0].Href, unix.F_OK)
		}
		return outcome
	}},
	{"PUT", 3, func(t *testing.T, a *actor, _, name string) attempt {
		return a.change(t, "PUT "+a.encode(name), a.mark("text"))
	}},
	{"MKCOL", 1, func(t *testing.T, a *actor, _, name string) attempt { return a.change(t, "MKCOL "+a.encode(name), "") }},
	{"DELETE", 2, func(t *testing.T, a *actor, name, _ string) attempt {
		outcome := a.change(t, "DELETE "+a.encode(name), "")
		a.wantNoNewReaders(t, outcome.request)
		return outcome
	}},
	{"COPY", 5, transferring("COPY")},
	{"MOVE", 4, transferring("MOVE")},
	{"PROPPATCH", 2, func(t *testing.T, a *actor, name, _ string) attempt {
		property := pick(a.round, `<note xmlns="urn:test">`+a.mark("text")+`</note>`, `<lastmodified>1000</lastmodified>`)
		body := `<propertyupdate xmlns="DAV:"><set><prop>` + property + `</prop></set></propertyupdate>`
		return a.change(t, "PROPPATCH "+a.encode(name), body)
	}},
	{"LOCK", 2, func(t *testing.T, a *actor, name, other string) attempt {
		name = pick(a.round, name, other)
		body := strings.Replace(lockBody, "laptop", a.mark("text"), 1)
		r, outcome := a.http(t, "LOCK "+a.encode(name), body, "Depth: "+pick(a.round, "0", "infinity"))
		if r.StatusCode == http.StatusOK {
			outcome.onMount = accessible(path.Clean(name), unix.W_OK)
		}
		if outcome.ok {
			a.locks = append(a.locks, heldLock{holder: a, path: name, token: r.Header.Get("Lock-Token")})
			a.sent += body
		}
		return outcome
	}},
	{"UNLOCK", 4, func(t *testing.T, a *actor, name, _ string) attempt {
		l := heldLock{path: name, token: "<opaquelocktoken:none>"}
		if len(a.locks) > 0 {
			l = a.locks[len(a.locks)-1]
		}
		outcome := a.change(t, "UNLOCK "+a.encode(l.path), "", "Lock-Token: "+l.token)
		if l.holder == a {
			a.locks = a.locks[:len(a.locks)-1]
		} else if outcome.ok {
			t.Errorf("%s has ended another account's lock on %q", a.Name, l.path)
		}
		return outcome
	}},
}

func reading(method, query string, mask uint32) func(*testing.T, *actor, string, string) attempt {
	return func(t *testing.T, a *actor, name, _ string) attempt {
		_, outcome := a.http(t, method+" "+a.encode(name)+query, "", "Depth: 1")
		outcome.onMount = accessible(path.Clean(name), mask)
		return outcome
	}
}

func transferring(method string) func(*testing.T, *actor, string, string) attempt {
	return func(t *testing.T, a *actor, name, other string) attempt {
		return a.change(t, method+" "+a.encode(name), "",
			"Destination: "+pick(a.round, "", a.web.url)+a.encode(other), "Overwrite: "+pick(a.round, "T", "T", "F"))
	}
}

// resolve lets the kernel look each name up, but not "." and "..". Like a share, it can therefore step back out of a
// directory that the account may not search, which leads only to where it has been.
func resolve(name string) (string, error) {
	const linksMax = 40
	at, rest := "/", strings.Split(name, "/")
	for links := 0; links <= linksMax; {
		if len(rest) == 0 {
			return at, nil
		}
		next := path.Join(at, rest[0])
		rest = rest[1:]
		switch target, err := os.Readlink(next); {
		case errors.Is(err, unix.EINVAL): // it is no link
			at = next
		case err != nil:
			return "", err
		default:
			if path.IsAbs(target) {
				at = "/"
			}
			rest = append(strings.Split(target, "/"), rest...)
			links++
		}
	}
	return "", unix.ELOOP
}

func resolved(name string, use func(string) error) func() error {
	return func() error {
		target, err := resolve(name)
		if err != nil {
			return err
		}
		return use(target)
	}
}

func accessible(name string, mask uint32) func() error {
	return resolved(name, func(target string) error { return unix.Access(target, mask) })
}

// hasEntry does not follow a symbolic link at the end.
func hasEntry(name string) func() error {
	dir, base := path.Split(name)
	return resolved(dir, func(target string) error { return unix.Lstat(path.Join(target, base), &unix.Stat_t{}) })
}

func hasContent(name, want string) func() error {
	return resolved(name, func(target string) error {
		data, err := os.ReadFile(target)
		if err == nil && string(data) != want {
			err = fmt.Errorf("the content is %q, not %q", data, want)
		}
		return err
	})
}

func (a *actor) sftpOutcome(err error, onMount func() error, operands ...any) attempt {
	return attempt{request: fmt.Sprintln(operands...), received: a.sftp.takeReceived(), ok: err == nil, onMount: onMount}
}

func (a *actor) http(t *testing.T, request, body string, headers ...string) (reply, attempt) {
	t.Helper()
	r := a.web.do(t, request, body, headers...)
	if r.StatusCode >= http.StatusInternalServerError {
		t.Errorf("%q %q as %s: %s: %s", request, headers, a.Name, r.Status, r.body)
	}
	received := fmt.Sprintln(r.Status, r.Header, r.body)
	if r.Header.Get("Content-Type") == "application/zip" {
		received += fmt.Sprint(unzip(t, r.body))
	}
	return r, attempt{request: fmt.Sprintln(request, headers, body), received: received, ok: r.StatusCode < 300}
}

func (a *actor) change(t *testing.T, request, body string, headers ...string) attempt {
	t.Helper()
	_, outcome := a.http(t, request, body, headers...)
	return outcome
}
