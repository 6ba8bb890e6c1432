package share

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/sync/semaphore"

	"dfs/fs/layout"
	"dfs/posixclient"
	"dfs/share/copytree"
)

// ErrSourceRemains is the error of a move that has made its destination. The destination may have the only copy of
// some files, so the caller must keep it.
var ErrSourceRemains = errors.New("the copy is complete, but a part of the source remains")

// MovingPrefix begins the name of the directory in which a move makes its copy. It stays if the share dies.
const MovingPrefix = ".dfs-move-"

// Mover renames for the clients of a share, which cannot copy after EXDEV as mv does. The zero value is ready for use.
type Mover struct {
	copying sync.Mutex          // one copy runs at a time, because each takes about 30 MiB of buffers
	all     *semaphore.Weighted // bounds the copies of several Movers; may be nil
}

// Move is files.Rename2 with the flags 0 or RenameNoReplace, which also crosses the border of a quota:
//
//  1. It records the state of each source file, and checks the permission to remove it.
//  2. It copies as cp -a does, into a private directory beside the destination.
//  3. It gives up with EBUSY if a source file has changed, or is missing from the copy. Otherwise it renames the
//     copy to the destination.
//  4. It removes each source file that is still unchanged.
//
// After any error but ErrSourceRemains, both names are as before. The end of ctx interrupts only the first three steps.
func (m *Mover) Move(ctx context.Context, files *posixclient.Client, from, to string, flags uint32) error {
	return m.move(ctx, files, from, to, flags, nil)
}

// move is Move with a hook, which may be nil. whenCopied runs between steps 2 and 3, so a move that succeeds has copied
// the files that the source had at that moment. A plain rename does not call it.
func (m *Mover) move(ctx context.Context, files *posixclient.Client, from, to string, flags uint32, whenCopied func() error,
) error {
	if err := files.Rename2(from, to, flags); !errors.Is(err, syscall.EXDEV) {
		return err
	}
	m.copying.Lock()
	defer m.copying.Unlock()
	if m.all != nil {
		if err := m.all.Acquire(ctx, 1); err != nil {
			return err
		}
		defer m.all.Release(1)
	}
	files = files.WithContext(context.WithoutCancel(ctx))
	source, err := pin(files, from)
	if err != nil {
		return err
	}
	destination, err := pin(files, to)
	if err != nil {
		return err
	}
	copied, err := copyWhole(ctx, source, destination, flags, whenCopied)
	if err != nil {
		return fmt.Errorf("moving %q across the border of a quota: %w", from, err)
	}
	remover := sourceRemover{unlinked: map[uint64]bool{}}
	if err := remover.remove(source.dir, copied); err != nil {
		return fmt.Errorf("moving %q across the border of a quota: %w: %w", from, ErrSourceRemains, err)
	}
	return nil
}

// pinnedName is a name in a directory that no later rename or symbolic link can exchange for another.
type pinnedName struct {
	dir  *posixclient.Client // has the directory as its root
	name string
}

func pin(files *posixclient.Client, name string) (pinnedName, error) {
	parent, base := path.Split(strings.TrimRight(name, "/"))
	parent, err := RealPath(files, parent)
	if err != nil {
		return pinnedName{}, err
	}
	dir, err := files.WithRoot(parent)
	return pinnedName{dir: dir, name: base}, err
}

// copyWhole makes a complete copy or none, and returns the state of what it has copied.
func copyWhole(ctx context.Context, source, destination pinnedName, flags uint32, whenCopied func() error,
) (*sourceFile, error) {
	source.dir = source.dir.WithContext(ctx)
	copied, err := new(sourceScanner).scan(source.dir, source.name)
	if err != nil {
		return nil, err
	}
	private := MovingPrefix + rand.Text()
	if err := destination.dir.Mkdir(private, 0o700); err != nil {
		return nil, err
	}
	defer func() {
		if err := destination.dir.RemoveAll(private); err != nil {
			slog.Warn("a move has left its temporary directory", "name", private, "error", err)
		}
	}()
	into, err := destination.dir.WithRoot(private)
	if err != nil {
		return nil, err
	}
	if err := copyInto(ctx, source, into); err != nil {
		return nil, err
	}
	if whenCopied != nil {
		if err := whenCopied(); err != nil {
			return nil, err
		}
	}
	if err := copied.verify(source.dir); err != nil {
		return nil, err
	}
	if err := copied.verifyCopy(into); err != nil {
		return nil, err
	}
	return copied, destination.dir.Rename2(path.Join(private, source.name), destination.name, flags)
}

func copyInto(ctx context.Context, source pinnedName, into *posixclient.Client) error {
	// A renamed file inherits no ACL.
	if err := into.Removexattr("/", layout.XattrACLDefault); err != nil && !errors.Is(err, syscall.ENODATA) {
		return err
	}
	from := copytree.Path{FS: copytree.Cluster(source.dir), Name: source.name}
	to := copytree.Path{FS: copytree.Cluster(into), Name: "/"}
	options := copytree.Options{Archive: true, StopAtError: true, Messages: io.Discard}
	return copytree.Copy(ctx, []copytree.Path{from}, to, options)
}
