package away

// UnsentOptions let the files that wait for a rescue outlast their mount, on its machine's disk.
type UnsentOptions struct {
	// SaveTo is the directory for this mount's files. If it is "", they are lost.
	SaveTo string
	// LoadFrom are the directories whose files this mount rescues.
	LoadFrom []string
	// Cluster returns the cluster's id, once a session is open.
	Cluster func() string
	// Encrypts, if set, reports whether the files are saved under a key that only the store has.
	Encrypts func() bool
}

// CopyState describes the provisional copy, which keeps a running mount's unsent files on the local disk.
type CopyState struct {
	// Exists is false if nothing is unsent, or if no copy could be made.
	Exists bool
	// IsComplete says that the local disk has taken all that was unsent at the last update.
	IsComplete bool
}

// Unsent is what a mount could not send before it ended.
type Unsent struct {
	Saved  Files
	Bundle string // the local file that has Saved, or the directory if that may take two files
	Lost   Files
	// Failure says why something could not be saved.
	Failure error
	// Others counts the inodes whose changes get no copy, such as directories.
	Others int
}
