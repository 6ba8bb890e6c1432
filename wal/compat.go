package wal

// completeSink adapts the released Sink interface.
func completeSink(sink Sink) Releaser {
	if r, ok := sink.(Releaser); ok {
		return r
	}
	return keepingSink{sink}
}

// keepingSink releases no record, so the Writer reuses none.
type keepingSink struct{ Sink }

func (keepingSink) OnRelease(func(record []byte)) {}
