// Package listing formats directories as ls(1) does, for dfs ls and the shell.
package listing

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"syscall"
	"text/tabwriter"

	"dfs/internal/base/escape"
	"dfs/posixclient"
)

// Format is the form of a listing.
type Format int

// The formats. Only Raw leaves names unescaped.
const (
	Short Format = iota // one name a line
	Long                // with mode, links, owner, size, time and the target of a symlink
	Raw                 // each name followed by a NUL byte
)

// entry is one file of a listing.
type entry struct {
	os.FileInfo
	path string
}

// Write lists the directory at path, or the file if path is no directory. A symlink at path is not followed.
func Write(out io.Writer, client *posixclient.Client, path string, format Format) error {
	entries, err := read(client, path)
	if err != nil {
		return err
	}
	var text bytes.Buffer
	switch format {
	case Short:
		for _, e := range entries {
			text.WriteString(escape.Name(e.Name()) + "\n")
		}
	case Raw:
		for _, e := range entries {
			text.WriteString(e.Name() + "\x00")
		}
	case Long:
		if err := writeTable(&text, client, entries); err != nil {
			return err
		}
	}
	_, err = text.WriteTo(out)
	return err
}

func read(client *posixclient.Client, path string) ([]entry, error) {
	info, err := client.Lstat(path)
	if err != nil {
		return nil, err
	}
	if !info.IsDir() {
		return []entry{{info, path}}, nil
	}
	children, err := client.ReadDir(path)
	if err != nil {
		return nil, err
	}
	entries := make([]entry, len(children))
	for i, child := range children {
		if info, err = child.Info(); err != nil {
			return nil, err
		}
		entries[i] = entry{info, path + "/" + child.Name()}
	}
	return entries, nil
}

func writeTable(text *bytes.Buffer, client *posixclient.Client, entries []entry) error {
	var table bytes.Buffer
	w := tabwriter.NewWriter(&table, 0, 0, 1, ' ', tabwriter.AlignRight)
	for _, e := range entries {
		name := escape.Name(e.Name())
		if e.Mode().Type() == os.ModeSymlink {
			if target, err := client.Readlink(e.path); err == nil {
				name += " -> " + escape.Name(target)
			}
		}
		st := e.Sys().(*syscall.Stat_t)
		fmt.Fprintf(w, "%s %4d\t%d\t%d\t%d\t%s\t %s\n",
			Mode(st.Mode), st.Nlink, st.Uid, st.Gid, st.Size, e.ModTime().Format("2006-01-02 15:04"), name)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	for line := range bytes.Lines(table.Bytes()) {
		text.Write(bytes.TrimLeft(line, " ")) // tabwriter pads the first column, too
	}
	return nil
}

var typeLetters = map[uint32]byte{
	syscall.S_IFDIR: 'd', syscall.S_IFLNK: 'l', syscall.S_IFIFO: 'p', syscall.S_IFSOCK: 's', syscall.S_IFBLK: 'b', syscall.S_IFCHR: 'c',
}

// Mode formats st_mode, for example as drwxr-xr-x.
func Mode(mode uint32) string {
	text := []byte("-rwxrwxrwx")
	if letter, ok := typeLetters[mode&syscall.S_IFMT]; ok {
		text[0] = letter
	}
	for i := range 9 {
		if mode&(1<<(8-i)) == 0 {
			text[1+i] = '-'
		}
	}
	for _, special := range []struct {
		bit    uint32
		at     int
		letter byte
	}{{syscall.S_ISUID, 3, 's'}, {syscall.S_ISGID, 6, 's'}, {syscall.S_ISVTX, 9, 't'}} {
		if mode&special.bit == 0 {
			continue
		}
		if text[special.at] == '-' {
			special.letter -= 'a' - 'A'
		}
		text[special.at] = special.letter
	}
	return string(text)
}
