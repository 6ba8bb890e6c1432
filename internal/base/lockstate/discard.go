package lockstate

// DiscardFunc releases the lock of an inode without a revoke. The caller caches nothing of the inode that could change,
// and does not have it open. index is at least that of the inode's last change. A lock that is in use stays held.
type DiscardFunc func(ino, index uint64)

// DiscardPort gives a file server the DiscardFunc of a clerk, without adding to the clerk's API. The clerk embeds the
// port under an unexported alias. The zero port discards nothing.
type DiscardPort struct{ f DiscardFunc }

// NewDiscardPort returns the port to f.
func NewDiscardPort(f DiscardFunc) DiscardPort { return DiscardPort{f} }

func (p DiscardPort) discardFunc() DiscardFunc { return p.f }

// Discarder is a clerk that embeds a DiscardPort.
type Discarder interface{ discardFunc() DiscardFunc }

// Discard calls the function behind d's port.
func Discard(d Discarder, ino, index uint64) {
	if f := d.discardFunc(); f != nil {
		f(ino, index)
	}
}
