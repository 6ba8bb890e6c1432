package target

import (
	"context"
	stderrors "errors"
	"path"
	"slices"
	"sync"
	"syscall"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
)

// retrying turns the replies of a target into the kinds of the package's contract. It repeats calls that fail with
// KindUnavailable, which is safe because every call is idempotent.
type retrying struct {
	inner    Target
	address  Address
	patience time.Duration

	mu      sync.Mutex
	damaged map[string]bool // the objects for which an ambiguous failure has proved to be damage
}

// do repeats a call for the patience, counted from its first failure.
func (r *retrying) do(ctx context.Context, call func() error) error {
	firstFailure := sync.OnceValue(time.Now)
	return r.repeat(ctx, func(error) bool { return time.Since(firstFailure()) < r.patience }, call)
}

func (r *retrying) repeat(ctx context.Context, again func(error) bool, call func() error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	err := call()
	for pause := 50 * time.Millisecond; isUnreachable(err) && again(err); {
		if err = retry.Sleep(ctx, pause); err == nil {
			err = call()
		}
		pause = min(2*pause, 10*time.Second)
	}
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	}
	return explain(r.address, err)
}

// isUnreachable also knows the errors of a directory on a network file system.
func isUnreachable(err error) bool {
	switch errno, _ := stderrors.AsType[syscall.Errno](err); errno {
	case syscall.ENOTCONN, syscall.EHOSTDOWN, syscall.EHOSTUNREACH, syscall.ETIMEDOUT:
		return true
	}
	return errors.Is(err, errors.KindUnavailable)
}

func explain(a Address, err error) error {
	kind, state := errors.KindOf(err), ""
	switch errno, _ := stderrors.AsType[syscall.Errno](err); {
	case kind == errors.KindNoSpace || errno == syscall.EDQUOT:
		kind, state = errors.KindNoSpace, " is full"
	case kind == errors.KindReadOnly:
		state = " is read-only"
	case kind == errors.KindFileTooBig:
		state = " limits the size of files"
	case kind == errors.KindPermission:
		kind = errors.KindAccess
	case kind == errors.KindNoDevice:
		state = " is gone"
	case isUnreachable(err):
		kind, state = errors.KindUnavailable, " cannot be reached"
	}
	return errors.New(kind, "%s%s: %w", a, state, err)
}

func (r *retrying) Put(ctx context.Context, name string, data []byte) error {
	return r.do(ctx, func() error { return r.confirmAbsent(ctx, r.inner.Put(ctx, name, data)) })
}

func (r *retrying) Get(ctx context.Context, name string, offset, length int64) (data []byte, err error) {
	var failures streak
	err = r.do(ctx, func() (err error) {
		data, err = r.inner.Get(ctx, name, offset, length)
		if r.provesDamage(ctx, name, err, &failures) {
			return errors.New(errors.KindCorrupt, "the server reads other objects, but not %v", err)
		}
		return r.confirmAbsent(ctx, err)
	})
	return data, err
}

func (r *retrying) List(ctx context.Context, dir string) (list []Object, err error) {
	err = r.do(ctx, func() (err error) {
		list, err = r.list(ctx, dir)
		return err
	})
	return list, err
}

// list takes a directory for missing only if the listing of its parent agrees.
func (r *retrying) list(ctx context.Context, dir string) ([]Object, error) {
	list, failure := r.inner.List(ctx, dir)
	if !errors.Is(failure, errors.KindNotExist) {
		return list, failure
	}
	if dir == "." {
		return nil, errors.New(errors.KindNoDevice, "%w; check that it exists, and that its disk is mounted", failure)
	}
	siblings, err := r.list(ctx, path.Dir(dir))
	if slices.ContainsFunc(siblings, func(o Object) bool { return o.Name == dir }) {
		return nil, errors.New(errors.KindUnavailable, "%s exists, but cannot be listed: %w", dir, failure)
	}
	return nil, err
}

// confirmAbsent returns a call's error, but KindNotExist only if the target itself is still there.
func (r *retrying) confirmAbsent(ctx context.Context, failure error) error {
	if errors.Is(failure, errors.KindNotExist) {
		if _, err := r.list(ctx, "."); err != nil {
			return err
		}
	}
	return failure
}

func (r *retrying) Delete(ctx context.Context, name string) error {
	return r.do(ctx, func() error { return unlessMissing(r.confirmAbsent(ctx, r.inner.Delete(ctx, name))) })
}

func (r *retrying) Close() { r.inner.Close() }

func unlessMissing(err error) error {
	if errors.Is(err, errors.KindNotExist) {
		return nil
	}
	return err
}
