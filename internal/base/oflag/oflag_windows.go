package oflag

// The flags. O_TMPFILE is Unnamed together with Directory.
const (
	DataSync  = 0x8000
	Directory = 0x10000
	NoFollow  = 0x20000
	Unnamed   = 0x40000
)
