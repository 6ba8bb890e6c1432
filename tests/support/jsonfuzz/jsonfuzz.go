// Package jsonfuzz fuzzes documents in the frame of package jsonfile, whose checksum would reject every mutated body.
package jsonfuzz

import (
	"encoding/json"
	"testing"

	"dfs/internal/base/hostfile/jsonfile"
)

// Run calls check with each input as it is, and as the body of a valid frame of each sample's kind.
func Run(f *testing.F, check func(t *testing.T, document []byte), samples ...[]byte) {
	f.Helper()
	frames := make([]struct {
		Magic   string
		Version int
		Body    json.RawMessage
	}, len(samples))
	for i, sample := range samples {
		if err := json.Unmarshal(sample, &frames[i]); err != nil {
			f.Fatal(err)
		}
		f.Add(sample)
		f.Add([]byte(frames[i].Body))
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		check(t, input)
		for _, frame := range frames {
			if document, err := jsonfile.Encode(frame.Magic, frame.Version, json.RawMessage(input)); err == nil {
				check(t, document)
			}
		}
	})
}

// Sample frames a body as version 1.
func Sample[T any](f *testing.F, magic string, body T) []byte {
	f.Helper()
	document, err := jsonfile.Encode(magic, 1, body)
	if err != nil {
		f.Fatal(err)
	}
	return document
}
