package format

import (
	"math"

	"dfs/internal/base/fields"
)

// Owner is the content of a lock.
type Owner struct {
	Purpose string
	Host    string
	Space   string // identifies the boot and the namespace in which PID is valid
	PID     int
}

// Encode returns the object, with the fields in their order.
func (o Owner) Encode(n Name) []byte {
	b := fields.AppendString(fields.AppendString(fields.AppendString(Begin(nil), o.Purpose), o.Host), o.Space)
	return Seal(n, fields.Append(b, uint64(o.PID)))
}

// DecodeOwner is the reverse of Owner.Encode.
func DecodeOwner(n Name, b []byte) (Owner, error) {
	return decode(n, b, func(r *fields.Reader) Owner {
		return Owner{r.String(textLenMax), r.String(textLenMax), r.String(textLenMax), int(r.UpTo(math.MaxInt32))}
	})
}
