// Package target stores named objects in a directory, on an SFTP server or in an S3 bucket.
//
// # Contract
//
// A name is a relative path of lower-case letters, digits, dots and dashes. All calls are safe for concurrent use.
// A call that fails may still have taken effect. The errors that callers can act on are KindNotExist, KindNoSpace,
// KindAccess, KindCorrupt (the medium cannot be read) and KindUnavailable (the server does not reply).
// No error contains a secret.
package target

import (
	"cmp"
	"context"
	"crypto/rand"
	"strings"
	"time"
)

// Target is a place that holds objects.
type Target interface {
	// Put stores or replaces an object, durably if the server can. Readers never see a part of the object.
	// A crash may leave another object, whose name starts with name and ends with TemporarySuffix.
	Put(ctx context.Context, name string, data []byte) error
	// Get returns length bytes from offset on, or fewer if the object ends before. length must be positive.
	Get(ctx context.Context, name string, offset, length int64) ([]byte, error)
	// List returns what is directly in a directory, in any order. "." is the top. A missing directory is empty.
	List(ctx context.Context, dir string) ([]Object, error)
	// Delete removes an object, if it exists.
	Delete(ctx context.Context, name string) error
	// Close frees connections and descriptors.
	Close()
}

// Object is an entry of a listing.
type Object struct {
	Name     string // from the top of the target
	Dir      bool
	Size     int64
	Modified time.Time // on the target's clock
}

// TemporarySuffix ends the name of an object that Put has not finished.
const TemporarySuffix = ".tmp"

func temporaryName(name string) string {
	return name + "." + strings.ToLower(rand.Text()[:8]) + TemporarySuffix
}

// RateMin is the lowest rate limit, in bytes per second.
const RateMin = 16 << 10

// Options configures Open.
type Options struct {
	Credentials    Credentials
	Create         bool  // make the directory or the bucket if it is missing
	BytesPerSecond int64 // for both directions together; 0: no limit
	// Patience is how long a server may be silent, and how long a failed call is retried. The default is 2 minutes.
	Patience time.Duration
}

// Open connects to a target. Only later calls are retried, so a wrong address fails at once.
func Open(ctx context.Context, a Address, o Options) (Target, error) {
	l := &link{bytesPerSecond: o.BytesPerSecond, patience: cmp.Or(o.Patience, 2*time.Minute)}
	var t Target
	var err error
	switch a.Scheme {
	case SFTP:
		t, err = openSFTP(ctx, a, o, l)
	case S3:
		t, err = openS3(ctx, a, o, l)
	default:
		t, err = openDirectory(a.Path, o.Create, l)
	}
	if err != nil {
		return nil, explain(a, err)
	}
	return &retrying{inner: t, address: a, patience: l.patience}, nil
}
