package roster

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/jsonfile"
)

// A Roster's keys in the catalog. Each value is a jsonfile frame without white space.
const (
	Prefix  = "enrol/"
	HeadKey = Prefix + "head"

	entryPrefix = Prefix + "key/"   // and the name
	tokenPrefix = Prefix + "token/" // and the hash
	rowMagic    = "dfs-enrol"
)

// Rows returns r as the catalog stores it.
func (r *Roster) Rows() (map[string][]byte, error) {
	rows := make(map[string][]byte, 1+len(r.Entries)+len(r.Tokens))
	if err := addRow(rows, HeadKey, r.Head); err != nil {
		return nil, err
	}
	for _, e := range r.Entries {
		if err := addRow(rows, entryPrefix+e.Name, e); err != nil {
			return nil, err
		}
	}
	for _, t := range r.Tokens {
		if err := addRow(rows, tokenPrefix+t.Hash, t); err != nil {
			return nil, err
		}
	}
	return rows, nil
}

func addRow[T Head | Entry | Token](rows map[string][]byte, key string, value T) error {
	framed, err := jsonfile.Encode(rowMagic, version, value)
	if err != nil {
		return err
	}
	var compact bytes.Buffer
	err = json.Compact(&compact, framed)
	rows[key] = compact.Bytes()
	return err
}

// FromRows is the inverse of Rows. Without a head, the Roster has the Sequence 0.
func FromRows(rows map[string][]byte) (*Roster, error) {
	r := new(Roster)
	for _, key := range slices.Sorted(maps.Keys(rows)) {
		var err error
		switch {
		case key == HeadKey:
			err = jsonfile.Decode(rows[key], rowMagic, version, &r.Head)
		case strings.HasPrefix(key, entryPrefix):
			r.Entries, err = appendRow(r.Entries, rows[key])
		case strings.HasPrefix(key, tokenPrefix):
			r.Tokens, err = appendRow(r.Tokens, rows[key])
		default:
			err = errors.New(errors.KindTooNew, "this version of dfs does not know it")
		}
		if err != nil {
			return nil, errors.New(errors.KindOf(err), "catalog entry %q: %w", key, err)
		}
	}
	return r, nil
}

func appendRow[T Entry | Token](list []T, row []byte) ([]T, error) {
	var value T
	err := jsonfile.Decode(row, rowMagic, version, &value)
	return append(list, value), err
}
