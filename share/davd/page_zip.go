package davd

import (
	"archive/zip"
	"bufio"
	"cmp"
	"compress/flate"
	"errors"
	"fmt"
	"io"
	"maps"
	"mime"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"dfs/share"
)

const (
	// The directory at a zip's end and the names in use are held in memory. These limits keep them below about 60 MiB.
	zipNamesMax     = 100_000
	zipNameBytesMax = 12 << 20

	omissionsName = "NOT INCLUDED.txt"
)

var errZipTooLarge = refusal{http.StatusRequestEntityTooLarge,
	"a zip holds at most 100,000 names, with 12 MiB of paths; download the subfolders singly"}

// pageZip sends a folder, or a selection of its entries, as a zip.
type pageZip struct {
	*exchange
	buffers    *share.Buffers
	selections *selections
}

// zipWalk visits what a zip holds: directories and regular files. It follows no symbolic link.
type zipWalk struct {
	*exchange
	visit func(source, name string, stat os.FileInfo) error

	names, nameBytes int
	omitted          []string // what has vanished, what the user may not read, and links and devices
}

// walk visits source, which has that name in the zip, and what lies below it: all, or only some relative paths.
func (w *zipWalk) walk(source, name string, stat os.FileInfo, only ...string) error {
	if err := w.count(name); err != nil {
		return err
	}
	if isWantedFile := stat.Mode().IsRegular() && len(only) == 0; !stat.IsDir() && !isWantedFile {
		w.omitted = append(w.omitted, name)
		return nil
	}
	err := w.visit(source, name, stat)
	if err == nil && len(only) > 0 {
		err = w.walkSelected(source, name, only)
	} else if err == nil && stat.IsDir() {
		err = w.walkEntries(source, name)
	}
	if isTop := source == w.path; isTop {
		return err
	}
	return w.omitIfUnreadable(name, err)
}

// count checks the limits for one more name.
func (w *zipWalk) count(name string) error {
	w.names++
	w.nameBytes += len(name)
	if w.names > zipNamesMax || w.nameBytes > zipNameBytesMax {
		return errZipTooLarge
	}
	return w.http.Context().Err()
}

func (w *zipWalk) omitIfUnreadable(name string, err error) error {
	isUnreadable := errors.Is(err, syscall.EACCES) // EPERM means that the login has ended
	if err != nil && (isUnreadable || isMissing(err)) {
		w.omitted = append(w.omitted, name)
		return nil
	}
	return err
}

func (w *zipWalk) walkEntries(dir, name string) error {
	folder := w.folderFor(dir)
	return w.eachEntry(dir, func(entry os.FileInfo) error {
		inZip, err := folder.add(entry.Name())
		if err != nil {
			return err
		}
		return w.walk(path.Join(dir, entry.Name()), name+"/"+inZip, entry)
	})
}

func (w *zipWalk) walkSelected(dir, name string, paths []string) error {
	folder, groups := w.folderFor(dir), byFirstName(paths)
	for _, entry := range slices.Sorted(maps.Keys(groups)) {
		inZip, err := folder.add(entry)
		if err != nil {
			return err
		}
		source, target := path.Join(dir, entry), name+"/"+inZip
		stat, err := w.Files.Lstat(source)
		if err == nil {
			err = w.walk(source, target, stat, groups[entry]...)
		} else {
			err = cmp.Or(w.count(target), w.omitIfUnreadable(target, err))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// folderFor returns the zipFolder for the entries of a directory.
func (w *zipWalk) folderFor(dir string) zipFolder {
	return newZipFolder(func(name string) (bool, error) {
		other, err := ifExists(w.Files.Lstat(path.Join(dir, name)))
		return other != nil, err
	})
}

// topName returns the name of the zip's folder, which lies beside the list of omissions.
func (p pageZip) topName() (string, error) {
	if p.path == "/" {
		return "home", nil
	}
	top := newZipFolder(func(string) (bool, error) { return false, nil })
	top.used[foldedName(omissionsName)] = true
	return top.add(path.Base(p.path))
}

func (p pageZip) sendFolder() error { return p.sendOnly(nil) }

// sendOnly sends these relative paths, or the whole folder if there are none. It counts first, because a reply that has
// begun cannot explain a refusal.
func (p pageZip) sendOnly(paths []string) error {
	stat, err := p.statFolder()
	if err != nil {
		return err
	}
	name, err := p.topName()
	if err != nil {
		return err
	}
	count := zipWalk{exchange: p.exchange, visit: func(string, string, os.FileInfo) error { return nil }}
	if err := count.walk(p.path, name, stat, paths...); err != nil {
		return err
	}
	p.out.Header().Set("Content-Type", "application/zip")
	p.out.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": name + ".zip"}))
	if p.http.Method == http.MethodHead {
		return nil
	}
	return p.write(name, stat, paths)
}

func (p pageZip) write(name string, stat os.FileInfo, paths []string) error {
	out := bufio.NewWriterSize(p.out, copyBytes)
	z := zipWriter{pageZip: p, archive: zip.NewWriter(out), buffer: make([]byte, copyBytes)}
	// Photos and videos do not shrink. Unlike the method Store, this framing lets streaming readers find a file's end.
	framer, _ := flate.NewWriter(nil, flate.NoCompression) // it fails only for an unknown level
	z.archive.RegisterCompressor(zip.Deflate, func(to io.Writer) (io.WriteCloser, error) {
		framer.Reset(to)
		return framer, nil
	})
	w := zipWalk{exchange: p.exchange, visit: z.add}
	if err := w.walk(p.path, name, stat, paths...); err != nil {
		return err
	}
	if err := z.addOmissions(w.omitted); err != nil {
		return err
	}
	if err := z.archive.Close(); err != nil {
		return err
	}
	return out.Flush()
}

type zipWriter struct {
	pageZip
	archive *zip.Writer
	buffer  []byte
}

func (z zipWriter) create(name string, stat os.FileInfo) (io.Writer, error) {
	header := zipHeader(name, stat.ModTime())
	header.SetMode(stat.Mode() & (os.ModeDir | os.ModePerm))
	return z.archive.CreateHeader(header)
}

func (z zipWriter) add(source, name string, stat os.FileInfo) error {
	if stat.IsDir() {
		_, err := z.create(name+"/", stat)
		return err
	}
	f, err := z.Files.Open(source, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	if stat, err = f.Stat(); err != nil { // the name may have another file by now
		return err
	}
	to, err := z.create(name, stat)
	if err != nil {
		return err
	}
	content := z.buffers.NewReader(f, stat.Size())
	defer content.Discard()
	if _, err := io.CopyBuffer(to, io.NewSectionReader(content, 0, stat.Size()), z.buffer); err != nil {
		return fmt.Errorf("adding %q to a zip: %v", source, err) // not %w: walk would skip a partly written file
	}
	return nil
}

// addOmissions lists what the zip lacks. The list lies outside the zip's folder, so it replaces no file of the user.
func (z zipWriter) addOmissions(names []string) error {
	if len(names) == 0 {
		return nil
	}
	to, err := z.archive.CreateHeader(zipHeader(omissionsName, time.Now()))
	if err != nil {
		return err
	}
	_, err = io.WriteString(to, "This zip lacks these links, and these files or folders that could not be read:\n\n"+
		strings.Join(names, "\n")+"\n")
	return err
}
