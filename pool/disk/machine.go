package disk

// Machine has the directories that can be pool disks. OS is the real one, and package simdisk simulates one.
type Machine interface {
	// Open opens and locks an existing directory. KindBusy means that the directory is locked.
	Open(path string) (Dir, error)
	// FileSystem returns a name that is equal for paths on one file system of one machine.
	FileSystem(path string) (string, error)
	// IsMountPoint reports whether path is known to be on another file system than the directory above.
	IsMountPoint(path string) bool
	// Drives is Device.Drives for any path.
	Drives(path string) []string
}

// Dir is an open directory. It is safe for concurrent use. A change of names is durable after SyncDir.
type Dir interface {
	// Open opens a file. With create, the file must not exist.
	Open(name string, create bool) (File, error)
	// Rename replaces a file that has the new name.
	Rename(from, to string) error
	Remove(name string) error
	SyncDir() error
	// List returns the bytes that each entry takes on the disk.
	List() (map[string]uint64, error)
	Close() error
	Device
}

// Device is what lies below a Dir.
type Device interface {
	// Stat does not wake a sleeping disk. It fails if the kernel knows that the file system or its device is dead.
	// KindNotExist means that the path no longer leads to this entry.
	Stat(name string) (Volume, error)
	// Used is File.Used for a file that need not be open.
	Used(name string) (uint64, error)
	// Settle makes Stat count all that was synced, punched or removed so far, if the file system can be made to.
	Settle()
	// Probe reads one block from the device itself.
	Probe() error
	Hardware() Hardware
	// IsSSD reports whether all drives are known to be SSDs.
	IsSSD() bool
	// Drives returns the kernel's names of the drives below partitions, LVM, dm-crypt, md and btrfs, such as "sda", in
	// order. A loop device counts as a drive. The result is empty if the drives are unknown, as with ZFS.
	Drives() []string
	// Birth returns a text that an entry keeps for life, and that a copy of the entry does not have. It may be empty.
	Birth(name string) string
}

// Hardware is what is printed on a drive. An unknown field is empty.
type Hardware struct {
	Model  string `json:"model,omitempty"`
	Serial string `json:"serial,omitempty"`
}

// Volume describes a file system.
type Volume struct {
	SizeBytes, FreeBytes uint64
	ReservedBytes        uint64 // for root: unused, but not free
	ReadOnly, NoInodes   bool
}

// File is an open sparse file. It is safe for concurrent use. A change is durable after Sync.
type File interface {
	// ReadAt fills p. Holes and what lies beyond the end read as zeros.
	ReadAt(p []byte, off int64) error
	WriteAt(p []byte, off int64) error
	Punch(off, n int64) error
	// FreesWholeExtents reports whether Punch frees only those extents that it leaves no block of.
	FreesWholeExtents() bool
	// Allocate takes the space of the first n bytes, if the file system can do that without writing.
	Allocate(n int64) error
	// EmptyIfRemoved makes sure that a file without a name has given its space back when Close returns.
	EmptyIfRemoved()
	Sync() error
	// WriteBehind waits for the write-back that is under way, and starts the write-back of all dirty pages.
	WriteBehind() error
	// Prefetch starts reading a range into the page cache.
	Prefetch(off, n int64)
	// Evict removes the clean pages of a range from the page cache.
	Evict(off, n int64)
	Size() (int64, error)
	// RecordBytes returns the size of the units that the file system reads and writes whole, or 0.
	RecordBytes() int64
	// Used returns the bytes that the file takes on the disk. It may lag behind a change, even a synced one.
	Used() (uint64, error)
	Close() error
}
