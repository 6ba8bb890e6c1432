package save

import (
	"context"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"dfs/backup/repo"
	"dfs/backup/repo/format"
)

// uploadsMax keeps the link busy while a server syncs an object, and bounds the packs in memory.
const uploadsMax = 3

// uploader writes objects in the background. One goroutine calls its methods.
type uploader struct {
	repo    *repo.Repository
	ctx     context.Context
	group   *errgroup.Group
	uploads chan struct{}
	free    chan []byte     // buffers of uploaded packs of file data
	earlier *sync.WaitGroup // the tasks that the next call of after waits for
	failed  atomic.Bool
}

// newUploader also returns a context that ends with the first failure.
func newUploader(ctx context.Context, r *repo.Repository) (*uploader, context.Context) {
	g, ctx := errgroup.WithContext(ctx)
	return &uploader{repo: r, ctx: ctx, group: g, uploads: make(chan struct{}, uploadsMax),
		free: make(chan []byte, uploadsMax), earlier: new(sync.WaitGroup)}, ctx
}

// buffer returns a used buffer, or nil.
func (u *uploader) buffer() []byte {
	select {
	case b := <-u.free:
		return b
	default:
		return nil
	}
}

// put takes b over. It waits while uploadsMax objects are under way.
func (u *uploader) put(s format.Stored, b []byte) {
	u.uploads <- struct{}{}
	u.start(func() error {
		defer func() { <-u.uploads }()
		err := putChecked(u.ctx, u.repo, s, b)
		if err == nil && !s.Twice {
			select {
			case u.free <- b:
			default:
			}
		}
		return err
	})
}

// fail ends the run like a failed upload, so no later note is written.
func (u *uploader) fail(err error) { u.start(func() error { return err }) }

// after runs f once all earlier tasks have succeeded. Later uploads do not wait for f.
func (u *uploader) after(f func(context.Context) error) {
	earlier := u.earlier
	u.earlier = new(sync.WaitGroup)
	u.start(func() error {
		if earlier.Wait(); u.failed.Load() {
			return nil
		}
		return f(u.ctx)
	})
}

func (u *uploader) start(task func() error) {
	tasks := u.earlier
	tasks.Add(1)
	u.group.Go(func() error {
		defer tasks.Done()
		err := task()
		if err != nil {
			u.failed.Store(true)
		}
		return err
	})
}

func (u *uploader) wait() error { return u.group.Wait() }
