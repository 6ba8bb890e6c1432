package repo

import (
	"context"
	stderrors "errors"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"dfs/backup/repo/format"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
)

const (
	// LockExpiry is how long a lock lasts without a renewal, on the target's clock.
	LockExpiry    = 10 * time.Minute
	renewInterval = time.Minute
	unlockWait    = 10 * time.Second
	lockAttempts  = 3
	holderName    = "locks/holder"
)

// Purpose says what a lock is for.
type Purpose string

// The purposes. Those that can make room may use up the filler.
const (
	ForBackup        Purpose = "backup"
	ForPrune         Purpose = "prune"
	ForSmallerBackup Purpose = "backup with --leave-out"
)

// Lock is the right to change a repository.
//
// A process writes its own lock object and then lists the others, so at least one of two rivals sees the other.
// It takes over by deleting a stale lock object. Renewals rewrite only the second copy, so they cannot bring a deleted
// lock back.
//
// A listing may omit a rival. So a process finally writes its lock's name to holderName, and thereby takes over from
// any rival that it has not seen.
type Lock struct {
	repo     *Repository
	name     format.Name
	owner    format.Owner
	stop     context.CancelFunc
	renewing sync.WaitGroup
}

func thisProcess(p Purpose) format.Owner {
	o := format.Owner{Purpose: string(p), PID: os.Getpid()}
	o.Host, _ = os.Hostname() // only a label
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if namespace, err := os.Readlink("/proc/self/ns/pid"); err == nil && len(boot) > 0 {
		o.Space = strings.TrimSpace(string(boot)) + " " + namespace
	}
	return o
}

// Lock takes the lock, or fails with KindBusy. Two rivals may both step back, so each retries after a random pause.
func (r *Repository) Lock(ctx context.Context, p Purpose) (*Lock, error) {
	for attempt := 1; ; attempt++ {
		l, err := r.tryLock(ctx, p)
		if !errors.Is(err, errors.KindBusy) || attempt == lockAttempts {
			return l, err
		}
		if err := retry.Sleep(ctx, time.Duration(format.NewID()%500)*time.Millisecond); err != nil {
			return nil, err
		}
	}
}

func (r *Repository) tryLock(ctx context.Context, p Purpose) (*Lock, error) {
	l := &Lock{repo: r, name: format.Name{Kind: format.KindLock, ID: format.NewID()}, owner: thisProcess(p)}
	ctx, l.stop = context.WithCancel(ctx)
	err := l.put(ctx, l.name.String(), l.owner.Encode(l.name))
	if err == nil {
		err = l.removeOthers(ctx)
	}
	if err == nil {
		err = l.put(ctx, holderName, []byte(l.name.String()))
	}
	if err != nil {
		l.Unlock()
		return nil, err
	}
	l.renewing.Go(func() {
		for retry.Sleep(ctx, renewInterval) == nil {
			_ = r.Target.Put(ctx, l.name.Copy(true).String(), l.owner.Encode(l.name)) // Check finds a lost lock
		}
	})
	return l, nil
}

func (l *Lock) put(ctx context.Context, path string, data []byte) error {
	if Purpose(l.owner.Purpose) != ForBackup {
		return l.repo.putUrgently(ctx, path, data)
	}
	return l.repo.putCopy(ctx, path, data)
}

func (l *Lock) isHolder(ctx context.Context) (bool, error) {
	own := l.name.String()
	b, err := l.repo.Target.Get(ctx, holderName, 0, int64(len(own)))
	if isDamage(err) {
		return false, nil
	}
	return string(b) == own, err
}

func (l *Lock) removeOthers(ctx context.Context) error {
	objects, err := l.repo.Target.List(ctx, format.KindLock.Dir())
	if err != nil {
		return err
	}
	written := map[format.Name]time.Time{}
	for _, o := range objects {
		if n, ok := format.ParseName(o.Name); ok {
			written[n] = o.Modified
		}
	}
	now, listed := written[l.name]
	if !listed {
		return errors.New(errors.KindIO, "%s does not list the lock that was just written", l.repo.Address)
	}
	for n := range written {
		age := min(now.Sub(written[n]).Abs(), now.Sub(written[n.Copy(true)]).Abs())
		if n != l.name && !n.Second && age < LockExpiry {
			if err := l.checkAbandoned(ctx, n, age); err != nil {
				return err
			}
		}
	}
	delete(written, l.name)
	for n := range written {
		if err := l.repo.Target.Delete(ctx, n.String()); err != nil {
			return err
		}
	}
	return nil
}

// checkAbandoned accepts a recent lock if it is gone, or if its process on this machine has ended.
func (l *Lock) checkAbandoned(ctx context.Context, n format.Name, age time.Duration) error {
	var o format.Owner
	b, err := l.repo.Target.Get(ctx, n.String(), 0, configBytesMax)
	if err == nil {
		o, err = format.DecodeOwner(n, b)
	}
	switch {
	case errors.Is(err, errors.KindNotExist):
		return nil
	case isDamage(err):
		return errors.New(errors.KindBusy, "%s has a lock that cannot be read; try again when it expires, in %v",
			l.repo.Address, (LockExpiry - age).Round(time.Second))
	case err != nil:
		return err
	case o.Space != "" && o.Space == l.owner.Space && stderrors.Is(syscall.Kill(o.PID, 0), syscall.ESRCH):
		return nil
	}
	return errors.New(errors.KindBusy, "%s is in use by a %s, process %d on %s; try again when that has ended. "+
		"If it has crashed, its lock expires in %v", l.repo.Address, o.Purpose, o.PID, o.Host,
		(LockExpiry - age).Round(time.Second))
}

// Check gives KindBusy if another process has taken over. Success shows that none has done so at any time before.
func (l *Lock) Check(ctx context.Context) error {
	holds, err := l.isHolder(ctx)
	if err != nil {
		return err
	}
	_, err = l.repo.ReadCopy(ctx, l.name)
	if errors.Is(err, errors.KindCorrupt) || err == nil && !holds {
		return errors.New(errors.KindBusy, "this %s has lost its lock on %s to another process; run it again",
			l.owner.Purpose, l.repo.Address)
	}
	return err
}

// Unlock releases the lock. If the target does not reply, the lock expires instead.
func (l *Lock) Unlock() {
	l.stop()
	l.renewing.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), unlockWait)
	defer cancel()
	if holds, _ := l.isHolder(ctx); holds {
		_ = l.repo.Target.Delete(ctx, holderName)
	}
	_ = l.repo.Target.Delete(ctx, l.name.String())
	_ = l.repo.Target.Delete(ctx, l.name.Copy(true).String())
}

// Delete removes objects in batches, and checks the lock before each batch.
func (l *Lock) Delete(ctx context.Context, paths []string) error {
	const batchMax = 64
	for batch := range slices.Chunk(paths, batchMax) {
		if err := l.Check(ctx); err != nil {
			return err
		}
		if err := l.repo.Delete(ctx, batch); err != nil {
			return err
		}
	}
	return nil
}
