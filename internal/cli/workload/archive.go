package workload

import (
	"archive/tar"
	"bufio"
	"bytes"
	"cmp"
	"encoding/hex"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path"
	"time"

	"golang.org/x/sys/unix"
)

const (
	treeRoot = "src"
	// needle is the word that grep looks for.
	needle = "Mutex"
	// sampleDirectories is how many consecutive directories a shrunken tree takes at a time. They share their parents.
	sampleDirectories = 8
)

// Tree is a tar archive of a source tree. It lies in memory, so dropping the kernel's caches does not affect it.
type Tree struct {
	archive *os.File
	flags   []string // for tar
	files   int
	matches int // the number of files that contain the needle
}

// Close frees the archive.
func (t *Tree) Close() error { return t.archive.Close() }

// PackTree packs the regular files of source. It divides the number of directories by about every.
func PackTree(source fs.FS, every int) (*Tree, error) {
	return pack(func(p *packer) error {
		taken := map[string]bool{}
		return fs.WalkDir(source, ".", func(name string, entry fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case entry.IsDir():
				taken[name] = len(taken)/sampleDirectories%every == 0
			case entry.Type().IsRegular() && taken[path.Dir(name)]:
				data, err := fs.ReadFile(source, name)
				if err != nil {
					return err
				}
				return p.addFile(path.Join(treeRoot, name), data)
			}
			return nil
		})
	})
}

// GenerateTree packs a tree of text files, ten to a directory. Their sizes range from 256 bytes to 32 KiB.
func GenerateTree(files int) (*Tree, error) {
	return pack(func(p *packer) error {
		p.tree.flags = []string{"--no-same-owner"} // a mount may treat root as nobody
		random := rand.New(rand.NewPCG(4, 4))
		for i := range files {
			data := fmt.Appendf(nil, "file %d\n", i)
			if i%10 == 0 {
				data = append(data, needle+"\n"...)
			}
			for size := 256 << random.IntN(8); len(data) < size; data = append(data, '\n') {
				data = hex.AppendEncode(data, noise()[random.IntN(pieceBytes-32):][:32])
			}
			if err := p.addFile(fmt.Sprintf("%s/p%d/p%d/f%d.txt", treeRoot, i/100, i/10, i), data); err != nil {
				return err
			}
		}
		return nil
	})
}

// packer writes the archive of a Tree.
type packer struct {
	tree        *Tree
	out         *tar.Writer
	directories map[string]bool
}

func pack(addFiles func(*packer) error) (*Tree, error) {
	fd, err := unix.MemfdCreate("tree.tar", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("packing the source tree: %w", err)
	}
	tree := &Tree{archive: os.NewFile(uintptr(fd), "tree.tar")}
	buffered := bufio.NewWriterSize(tree.archive, pieceBytes)
	p := &packer{tree: tree, out: tar.NewWriter(buffered), directories: map[string]bool{".": true}}
	if err := cmp.Or(addFiles(p), p.out.Close(), buffered.Flush()); err != nil {
		_ = tree.Close()
		return nil, fmt.Errorf("packing the source tree: %w", err)
	}
	return tree, nil
}

func (p *packer) addFile(name string, data []byte) error {
	if err := p.addEntry(tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: 0o644, Size: int64(len(data))}); err != nil {
		return err
	}
	p.tree.files++
	if bytes.Contains(data, []byte(needle)) {
		p.tree.matches++
	}
	_, err := p.out.Write(data)
	return err
}

// addEntry writes a header, after those of its missing parents.
func (p *packer) addEntry(h tar.Header) error {
	if parent := path.Dir(h.Name); !p.directories[parent] {
		p.directories[parent] = true
		if err := p.addEntry(tar.Header{Typeflag: tar.TypeDir, Name: parent, Mode: 0o755}); err != nil {
			return err
		}
	}
	// git reads a file again if its time is as recent as the index, so the files are old.
	h.Uid, h.Gid, h.ModTime, h.Format = os.Getuid(), os.Getgid(), time.Unix(1e9, 0), tar.FormatGNU
	return p.out.WriteHeader(&h)
}
