package lockstate

// FreedInode is an inode whose lock its file server no longer needs.
type FreedInode struct {
	Ino   uint64
	Index uint64 // at least that of the inode's last change
}
