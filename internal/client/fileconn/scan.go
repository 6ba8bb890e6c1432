package fileconn

import "os"

// DirID identifies a directory that a scan has found. The zero value identifies none.
type DirID struct{ View, Ino uint64 }

// Scan describes a search of one directory by name.
type Scan struct {
	Path        string
	Dir         DirID // optional; it saves the lookups of Path
	PageEntries int
	Matches     func(name string) bool
}

// Found is an entry whose name matches, a subdirectory, or both.
type Found struct {
	Name string
	Info os.FileInfo // nil unless the name matches
	Dir  DirID
}

// IsDir reports whether the entry is a directory.
func (f Found) IsDir() bool { return f.Dir != DirID{} }
