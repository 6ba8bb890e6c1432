package lockstate

import "errors"

// ErrNoInode is in the error for an inode number that is free, or was never allocated.
var ErrNoInode = errors.New("does not exist")
