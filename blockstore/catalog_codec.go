package blockstore

import (
	"dfs/internal/base/errors"
	"dfs/internal/base/fields"
)

// The operations of a ChangeCatalog command take the place of a record. The log entry's checksum covers them.
//
//	uv  number of operations; each: uv action, uv required version, uv length and key, uv length and value
//
// The catalog's section of the encoded state:
//
//	uv  version of the catalog
//	uv  number of entries, in key order; each: uv length and key, uv length and value, uv version

func encodeCatalogOps(ops []CatalogOp) []byte {
	b := fields.Append(nil, uint64(len(ops)))
	for _, op := range ops {
		b = fields.Append(b, uint64(op.Action), op.IfVersion)
		b = fields.AppendString(b, op.Key)
		b = fields.AppendString(b, string(op.Value))
	}
	return b
}

// decodeCatalogOps decodes and validates a command's operations. Their values alias b.
func decodeCatalogOps(b []byte) ([]CatalogOp, error) {
	r := fields.Reader{Rest: b}
	count := r.Uint()
	if count > CatalogOpsMax || len(b) > CatalogChangeBytesMax {
		return nil, errors.New(errors.KindTooBig, "a catalog change has %d operations in %d bytes; the limits are %d and %d",
			count, len(b), CatalogOpsMax, CatalogChangeBytesMax)
	}
	ops := make([]CatalogOp, count)
	for i := range ops {
		ops[i] = CatalogOp{Action: CatalogAction(r.UpTo(uint64(CatalogCheck))), IfVersion: r.Uint(),
			Key: r.String(CatalogChangeBytesMax), Value: r.Bytes(r.Uint())}
	}
	if r.Bad || len(r.Rest) != 0 || count == 0 {
		return nil, errors.New(errors.KindInvalid, "a catalog change is empty or malformed")
	}
	seen := make(map[string]bool, count)
	for _, op := range ops {
		if err := op.validate(); err != nil {
			return nil, err
		}
		if seen[op.Key] {
			return nil, errors.New(errors.KindInvalid, "a catalog change names the key %q twice", op.Key)
		}
		seen[op.Key] = true
	}
	return ops, nil
}

func (op CatalogOp) validate() error {
	switch {
	case op.Key == "" || op.Action == 0:
		return errors.New(errors.KindInvalid, "a catalog operation needs a key and an action")
	case len(op.Key) > CatalogKeyBytesMax:
		return errors.New(errors.KindNameTooLong, "a catalog key has %d bytes; the limit is %d", len(op.Key), CatalogKeyBytesMax)
	case len(op.Value) > CatalogValueBytesMax:
		return errors.New(errors.KindTooBig, "the value of catalog entry %q has %d bytes; the limit is %d",
			op.Key, len(op.Value), CatalogValueBytesMax)
	case len(op.Value) > 0 && op.Action != CatalogPut:
		return errors.New(errors.KindInvalid, "the operation on catalog entry %q has a value but is not a put", op.Key)
	}
	return nil
}

func (c *catalog) appendTo(b []byte) []byte {
	b = fields.Append(b, c.version, uint64(len(c.entries)))
	for _, e := range c.entries {
		b = fields.AppendString(b, e.Key)
		b = fields.AppendString(b, string(e.Value))
		b = fields.Append(b, e.Version)
	}
	return b
}

func (c *catalog) readFrom(r *fields.Reader) {
	const entryBytesMin = 4
	c.version = r.Uint()
	for n := r.CountSized(CatalogEntriesMax, entryBytesMin); n > 0; n-- {
		e := CatalogEntry{Key: r.String(CatalogKeyBytesMax), Value: []byte(r.String(CatalogValueBytesMax)),
			Version: r.Uint()}
		c.entries = append(c.entries, e)
		c.bytes += e.size()
	}
}

// broken names an invariant that does not hold, or returns "".
func (c *catalog) broken(applied uint64) string {
	if c.version > applied || c.bytes > CatalogBytesMax {
		return "the catalog's version or size is out of bounds"
	}
	for i, e := range c.entries {
		if e.Key == "" || i > 0 && c.entries[i-1].Key >= e.Key {
			return "the catalog's keys are not in order"
		}
		if e.Version == 0 || e.Version > c.version {
			return "a catalog entry's version is out of bounds"
		}
	}
	return ""
}
