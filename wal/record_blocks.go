package wal

// BlocksWritten is an upper bound on the number of blocks that the record writes or zeroes. A block counts again if
// another block's range stands between two of its ranges. The replicated state depends on this exact figure.
func (r *Record) BlocksWritten() int64 {
	var n int64
	for _, s := range r.Zeros {
		n += int64(s.Count)
	}
	for i := range r.Ranges {
		if i == 0 || r.Ranges[i].Addr != r.Ranges[i-1].Addr {
			n++
		}
	}
	return n
}
