package workload

import (
	"archive/tar"
	"bufio"
	"bytes"
	"cmp"
	"encoding/hex"
	"fmt"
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

// GenerateTree packs a tree of text files, ten to a directory. Their sizes range from 256 bytes to 32 KiB.
func GenerateTree(files int) (*Tree, error) {
	return Pack(func(p *Packer) error {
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
			if err := p.AddFile(fmt.Sprintf("p%d/p%d/f%d.txt", i/100, i/10, i), data); err != nil {
				return err
			}
		}
		return nil
	})
}

// Packer writes the archive of a Tree.
type Packer struct {
	tree        *Tree
	out         *tar.Writer
	directories map[string]bool
}

// Pack returns the tree of the files that addFiles adds.
func Pack(addFiles func(*Packer) error) (*Tree, error) {
	fd, err := unix.MemfdCreate("tree.tar", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("packing the source tree: %w", err)
	}
	tree := &Tree{archive: os.NewFile(uintptr(fd), "tree.tar")}
	buffered := bufio.NewWriterSize(tree.archive, pieceBytes)
	p := &Packer{tree: tree, out: tar.NewWriter(buffered), directories: map[string]bool{".": true}}
	if err := cmp.Or(addFiles(p), p.out.Close(), buffered.Flush()); err != nil {
		_ = tree.Close()
		return nil, fmt.Errorf("packing the source tree: %w", err)
	}
	return tree, nil
}

// AddFile adds a file. Its name is relative to the root of the tree.
func (p *Packer) AddFile(name string, data []byte) error {
	name = path.Join(treeRoot, name)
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
func (p *Packer) addEntry(h tar.Header) error {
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
