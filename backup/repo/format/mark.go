package format

// Mark is a fact about another object. It is stored as an object with an empty body, and only its existence counts.
// So releases up to 0.6, which refuse unknown fields, still read and write the repository.
type Mark uint32

// The marks. Their numbers are stored.
const (
	MarkPassedFsck  Mark = iota + 1 // of a root: fsck has found no damage in its snapshot
	MarkFailedFsck                  // of a root: fsck has found damage there
	MarkUndecodable                 // of a pack or an index part: its checksum fits, but it does not decode
)

// Of returns the name of the mark for an object, whichever copy is given.
func (m Mark) Of(n Name) Name { return Name{Kind: KindMark, Number: uint32(m), ID: n.ID} }

// EncodeMark returns the object with a name from Mark.Of.
func EncodeMark(n Name) []byte { return Seal(n, Begin(nil)) }
