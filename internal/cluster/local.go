package cluster

// SameHost reports whether addr is on this machine, as far as that shows without a name server.
func SameHost(addr string) bool { return sameHost(addr) }
