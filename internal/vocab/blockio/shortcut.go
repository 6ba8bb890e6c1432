package blockio

// Shortcut tries to make a writer's next record durable, and waits for that on the calling goroutine. It usually returns
// within a few milliseconds, and always within a tenth of a second. It keeps no reference to the record.
//
// All earlier records must have been acknowledged, and no record may be submitted during the call. If it reports false,
// the outcome is unknown, and the caller must submit the same record next.
type Shortcut func(record []byte) (index uint64, ok bool)
