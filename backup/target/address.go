package target

import (
	"cmp"
	"net"
	"net/url"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7/pkg/s3utils"

	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/subdir"
)

// Scheme is a kind of target.
type Scheme string

// The kinds of target.
const (
	Directory Scheme = ""
	SFTP      Scheme = "sftp"
	S3        Scheme = "s3"
)

// Address names a target. It holds no secret.
type Address struct {
	Scheme Scheme
	User   string // for SFTP
	Host   string // host:port, or the bucket
	Path   string // the directory, or the prefix
	text   string
}

// String returns the text that was parsed.
func (a Address) String() string { return a.text }

// Remote reports whether the target is on a server.
func (a Address) Remote() bool { return a.Scheme != Directory }

var (
	urlStart = regexp.MustCompile(`^[^/]+://`)
	// remoteStart matches host:path, user@host/path and a Windows share.
	remoteStart = regexp.MustCompile(`^([^/]*:|[^/]+@[^/]|\\\\)`)
	// mistypedURLStart matches a URL that has lost its colon.
	mistypedURLStart = regexp.MustCompile(`(?i)^\s*(s3|s?ftp|ssh|scp|https?|smb|nfs)(;?//|/[^/]+@)`)
)

// IsURL reports whether text has the form of a URL, of any scheme.
func IsURL(text string) bool { return urlStart.MatchString(text) }

// parsePath refuses a relative path that was probably meant as something else, unless that path exists.
func parsePath(text string) (Address, error) {
	switch _, err := os.Lstat(text); {
	case err == nil:
	case remoteStart.MatchString(text), mistypedURLStart.MatchString(text):
		return Address{}, errors.New(errors.KindInvalid, "TARGET does not exist here, and looks like an address on "+
			"another machine: write sftp://user@host/path or s3://bucket/prefix, or mount the remote storage and give "+
			"its path. For a local directory of that name, put ./ before it")
	case strings.HasPrefix(text, "~/"):
		return Address{}, errors.New(errors.KindInvalid, "no shell has expanded the ~ in TARGET: give the full path")
	}
	return Address{Path: subdir.Backup.Follow(text), text: text}, nil
}

// Parse accepts a path, sftp://user@host[:port]/path and s3://bucket[/prefix]. An SFTP path that starts with /~/ is
// relative to the user's home. Errors do not quote the text, which may hold a password.
func Parse(text string) (Address, error) {
	refuse := func(why string) (Address, error) { return Address{}, errors.New(errors.KindInvalid, "%s", why) }
	if text == "" {
		return refuse("the target is empty")
	}
	if !IsURL(text) {
		return parsePath(text)
	}
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || Scheme(u.Scheme) != SFTP && Scheme(u.Scheme) != S3 {
		return refuse("this URL is not supported: give a directory, sftp://user@host/path or s3://bucket/prefix")
	}
	a := Address{Scheme: Scheme(u.Scheme), User: u.User.Username(), Path: path.Clean("/" + u.Path), text: text}
	switch _, password := u.User.Password(); {
	case password || a.Scheme == S3 && u.User != nil:
		return refuse("a URL must not hold credentials: SFTP uses your SSH key, and S3 uses the AWS_* variables")
	case strings.ContainsAny(text, "?#") || slices.Contains(strings.Split(u.Path, "/"), ".."):
		return refuse(`the URL must not contain "?", "#" or ".."`)
	case a.Scheme == S3 && (strings.Contains(u.Host, ":") || s3utils.CheckValidBucketName(u.Host) != nil):
		return refuse("the URL must be s3://bucket/prefix; the server belongs in AWS_ENDPOINT_URL")
	case a.Scheme == S3:
		a.Host, a.Path = u.Host, a.Path[1:]
		return a, nil
	case a.User == "" || u.Path == "":
		return refuse("the URL needs a user and a path, as in sftp://user@host/path")
	}
	a.Host = net.JoinHostPort(strings.ToLower(u.Hostname()), cmp.Or(u.Port(), "22"))
	if rest, ok := strings.CutPrefix(a.Path+"/", "/~/"); ok {
		a.Path = path.Clean(rest)
	}
	return a, nil
}
