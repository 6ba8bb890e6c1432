package davd

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"time"

	"dfs/share"
)

const (
	// stampHeader has a digest of what the page's MOVE has put at its destination. Undo sends it back, and is refused
	// unless its source still has that digest. So it takes nothing that somebody else has stored there since.
	stampHeader = "X-Moved"
	// stampWait bounds the time for which a move reads a folder.
	stampWait = 10 * time.Second
	// unknownStamp stands for a folder that could not be read in time.
	unknownStamp = "unknown"
)

var (
	errNotAsMoved = refusal{http.StatusConflict, "it has been changed or replaced since the move, so it stays where it is"}
	errNotStamped = refusal{http.StatusConflict, "it is too large to check for changes; choose Move to take it back"}
)

// stampOf covers the name, inode, size and time of a file, or of a folder and all in it that the user can list.
func (x *exchange) stampOf(ctx context.Context, name string) (string, error) {
	stat, err := x.Files.Lstat(name)
	if err != nil {
		return "", err
	}
	digest := sha256.New()
	err = x.describeTree(ctx, digest, name, stat)
	return fmt.Sprintf("%x", digest.Sum(nil)), err
}

func (x *exchange) describeTree(ctx context.Context, out io.Writer, name string, stat os.FileInfo) error {
	if _, err := fmt.Fprintf(out, "%q %s\n", stat.Name(), etag(stat)); err != nil || !stat.IsDir() {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return unlessHidden(x.eachEntry(name, func(child os.FileInfo) error {
		return x.describeTree(ctx, out, path.Join(name, child.Name()), child)
	}))
}

// checkStamp passes a request that has none.
func (t *transfer) checkStamp() error {
	wanted := t.http.Header.Get(stampHeader)
	switch wanted {
	case "":
		return nil
	case unknownStamp:
		return errNotStamped
	}
	stamp, err := t.stampOf(t.http.Context(), t.from)
	if err == nil && stamp != wanted {
		return errNotAsMoved
	}
	return err
}

// isPagesMove reports whether the transfer is a MOVE with ?track, which the page sends.
func (t *transfer) isPagesMove() bool {
	return t.isMove && t.user.IsAccount() && t.http.URL.Query().Has("track")
}

// runWithLinks is run. Only a move in the page carries public links along, because only there a person sees their marks.
func (t *transfer) runWithLinks() error {
	if !t.isPagesMove() {
		return t.run()
	}
	user := t.user
	defer func() { t.user = user }()
	return t.Accounts.MoveWithLinks(t.http.Context(), user, t.from, t.to, func(mover *share.User) error {
		t.user = mover
		return t.run()
	})
}

// trackMove follows a move in the page. The query ?track=undo asks for a stamp. The move has succeeded,
// so no error here fails the request.
func (t *transfer) trackMove() {
	if !t.isPagesMove() {
		return
	}
	if t.http.URL.Query().Get("track") == "undo" {
		ctx, cancel := context.WithTimeout(t.http.Context(), stampWait)
		defer cancel()
		stamp, err := t.stampOf(ctx, t.to)
		if err != nil {
			stamp = unknownStamp
		}
		t.out.Header().Set(stampHeader, stamp)
	}
	if !t.source.Mode().IsRegular() {
		return
	}
	if err := t.noteFormerPlace(t.from, t.to); unlessHidden(err) != nil {
		t.log.Warn("a moved file will not show its earlier versions", "path", t.to, "error", err)
	}
}
