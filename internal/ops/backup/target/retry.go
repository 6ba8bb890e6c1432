package target

import (
	"context"
	stderrors "errors"
	"syscall"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
)

// retrying repeats calls that fail with KindUnavailable, and explains the final error. Every call is idempotent.
type retrying struct {
	inner    Target
	address  Address
	patience time.Duration
}

func (r *retrying) do(ctx context.Context, call func() error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	err := call()
	deadline := time.Now().Add(r.patience)
	for pause := 50 * time.Millisecond; errors.Is(err, errors.KindUnavailable) && time.Now().Before(deadline); {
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

func explain(a Address, err error) error {
	kind, state := errors.KindOf(err), ""
	switch {
	case kind == errors.KindNoSpace || stderrors.Is(err, syscall.EDQUOT):
		kind, state = errors.KindNoSpace, " is full"
	case kind == errors.KindReadOnly:
		state = " is read-only"
	case kind == errors.KindFileTooBig:
		state = " limits the size of files"
	case kind == errors.KindUnavailable:
		state = " cannot be reached"
	}
	return errors.New(kind, "%s%s: %w", a, state, err)
}

func (r *retrying) Put(ctx context.Context, name string, data []byte) error {
	return r.do(ctx, func() error { return r.inner.Put(ctx, name, data) })
}

func (r *retrying) Get(ctx context.Context, name string, offset, length int64) (data []byte, err error) {
	err = r.do(ctx, func() (err error) {
		data, err = r.inner.Get(ctx, name, offset, length)
		return err
	})
	return data, err
}

func (r *retrying) List(ctx context.Context, dir string) (list []Object, err error) {
	err = r.do(ctx, func() (err error) {
		list, err = r.inner.List(ctx, dir)
		return unlessMissing(err)
	})
	return list, err
}

func (r *retrying) Delete(ctx context.Context, name string) error {
	return r.do(ctx, func() error { return unlessMissing(r.inner.Delete(ctx, name)) })
}

func (r *retrying) Close() { r.inner.Close() }

func unlessMissing(err error) error {
	if errors.Is(err, errors.KindNotExist) {
		return nil
	}
	return err
}
