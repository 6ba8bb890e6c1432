package copytree

import (
	"bytes"
	"cmp"
	stderrors "errors"
	"fmt"
	"io"
	"os"
)

// updateExisting handles a target that is not older than its source. Unless it is done, the source must be copied.
//
// cp -u keeps every such target, although an interrupted copy is one of them. Whatever ends a copy, it leaves a prefix
// of the source. That tells it from a file that somebody has edited since.
func (c *copier) updateExisting(from, to Path, info os.FileInfo) (done bool, _ error) {
	existing, found := existingTarget(from, to, info)
	if !found {
		return false, nil
	}
	hasSourceTime := c.hasTimeOf(to, existing, info)
	switch {
	case existing.ModTime().Before(info.ModTime()) && !hasSourceTime:
		return false, nil
	case existing.Mode().Type() != info.Mode().Type(), existing.Size() > info.Size():
		return true, nil
	case existing.Size() < info.Size() && info.Mode().IsRegular():
		return c.updateShorter(from, to, existing)
	case !c.Preserve:
		return true, nil
	case hasSourceTime:
		c.noteCopy(from, to, info)
		return true, nil
	}
	// The copy may have ended between the contents and the attributes.
	if same, err := c.sameContents(from, to, info, existing); err != nil || !same {
		return true, err
	}
	c.noteCopy(from, to, info)
	return true, c.preserve(from, to, info)
}

// existingTarget finds the file that a copy would replace. It leaves all errors and refusals to the copy.
func existingTarget(from, to Path, info os.FileInfo) (_ os.FileInfo, found bool) {
	stat := to.lstat
	if info.Mode().IsRegular() {
		stat = to.stat // data is written through symlinks
	}
	existing, err := stat()
	if err != nil || existing.IsDir() || idOf(from, info).same(idOf(to, existing)) {
		return nil, false
	}
	return existing, true
}

// updateShorter fails for a file that it keeps, because that may also be the unfinished copy of a source that has changed.
func (c *copier) updateShorter(from, to Path, existing os.FileInfo) (done bool, _ error) {
	isCutShort, err := c.startsWith(from, to)
	if err != nil {
		return false, err
	}
	if !isCutShort {
		return false, fmt.Errorf("%s is kept: it is shorter than %s, but has other contents and is not older; "+
			"to replace it, copy it without -u", to, from)
	}
	if isWritable := existing.Mode()&0o200 != 0; isWritable {
		return false, nil
	}
	// The copy of a read-only file cannot be opened for writing a second time.
	if to, err = followLinks(to); err != nil {
		return false, err
	}
	return false, to.FS.Unlink(to.Name)
}

// sameContents compares two files of one type. Regular ones must have one size.
func (c *copier) sameContents(from, to Path, info, existing os.FileInfo) (bool, error) {
	switch {
	case info.Mode().IsRegular():
		return c.startsWith(from, to)
	case info.Mode().Type() == os.ModeSymlink:
		want, wantErr := from.FS.Readlink(from.Name)
		got, gotErr := to.FS.Readlink(to.Name)
		return got == want, cmp.Or(wantErr, gotErr)
	}
	return statOf(info).Rdev == statOf(existing).Rdev, nil
}

// startsWith reports whether the file whole begins with all bytes of the file part.
func (c *copier) startsWith(whole, part Path) (bool, error) {
	wholeFile, err := whole.FS.open(whole.Name, os.O_RDONLY, 0)
	if err != nil {
		return false, err
	}
	defer func() { _ = wholeFile.Close() }() // it was only read
	partFile, err := part.FS.open(part.Name, os.O_RDONLY, 0)
	if err != nil {
		return false, err
	}
	defer func() { _ = partFile.Close() }() // it was only read
	for half := len(c.buf) / 2; c.ctx.Err() == nil; {
		got, err := readUpTo(partFile, c.buf[:half])
		if err != nil || len(got) == 0 {
			return err == nil, err
		}
		want, err := readUpTo(wholeFile, c.buf[half:][:len(got)])
		if err != nil || !bytes.Equal(got, want) {
			return false, err
		}
	}
	return false, c.ctx.Err()
}

// readUpTo fills buf, or a part of it if the file ends.
func readUpTo(f file, buf []byte) ([]byte, error) {
	n, err := io.ReadFull(f, buf)
	if stderrors.Is(err, io.EOF) || stderrors.Is(err, io.ErrUnexpectedEOF) {
		err = nil
	}
	return buf[:n], err
}
