// Package chans has the non-blocking operations on channels that carry only a signal.
package chans

// Wake sends a signal on the buffered channel c, unless c is full.
func Wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Closed reports whether c is closed. Nobody may send on c.
func Closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
