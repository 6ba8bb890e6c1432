// Package target stores named objects in a directory, on an SFTP server or in an S3 bucket.
//
// # Contract
//
// A name is a relative path of lower-case letters, digits, dots and dashes. All calls are safe for concurrent use.
// A call that fails may still have taken effect. An error quotes the server's reason, and contains no secret.
// Every target uses the same kinds:
//
//	absent       KindNotExist      the target works, and has no such object; from Open, no such directory or bucket
//	gone         KindNoDevice      the directory or the bucket has vanished since Open
//	damaged      KindCorrupt       Get cannot read this range of this object; the object may become readable again
//	full         KindNoSpace       from Put; a quota over SFTP, and an unknown refusal of S3, give KindIO instead
//	denied       KindAccess        or KindReadOnly
//	unreachable  KindUnavailable   the server has failed or been silent for Options.Patience
//	archived     KindNotSupported  the object's storage class allows no Get
//	capped       KindQuota         the provider allows no more downloads or requests
//
// A listing that fails is never returned as an empty one. But OpenSSH reports no failure when it cannot read a
// directory's entries, and leaves them out. So only Get shows that an object is absent.
package target

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	stderrors "errors"
	"net"
	"net/http"
	"strings"
	"sync"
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

// Open connects to a target. An address without a server fails at once. A server that fails is retried for an eighth
// of the patience only, because it may be the wrong one.
func Open(ctx context.Context, a Address, o Options) (Target, error) {
	l := &link{bytesPerSecond: o.BytesPerSecond, patience: cmp.Or(o.Patience, 2*time.Minute)}
	r := &retrying{address: a, patience: l.patience, damaged: map[string]bool{}}
	start := time.Now()
	firstFailure := sync.OnceValue(time.Now)
	again := func(err error) bool {
		inTime := time.Since(firstFailure()) < l.patience/8 && time.Since(start) < l.patience
		return inTime && !isWrongAddress(err)
	}
	err := r.repeat(ctx, again, func() (err error) {
		switch a.Scheme {
		case SFTP:
			r.inner, err = openSFTP(ctx, a, o, l)
		case S3:
			r.inner, err = openS3(ctx, a, o, l)
		default:
			r.inner, err = openDirectory(a.Path, o.Create, l)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return r, nil
}

func isWrongAddress(err error) bool {
	if failure, ok := stderrors.AsType[*net.OpError](err); ok && failure.Op == "dial" {
		return true
	}
	_, untrusted := stderrors.AsType[*tls.CertificateVerificationError](err)
	return untrusted || stderrors.Is(err, http.ErrSchemeMismatch)
}
