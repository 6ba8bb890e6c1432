package main

import (
	"encoding/json"
	"errors"
	"io"
)

// serve runs one round for each request until the input ends. Its first reply is empty and means that it is ready.
func serve(g *group, in io.Reader, out io.Writer) error {
	requests, replies := json.NewDecoder(in), json.NewEncoder(out)
	for r := (round{}); ; {
		if err := replies.Encode(r); err != nil {
			return err
		}
		var q request
		err := requests.Decode(&q)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if r, err = g.load(q); err != nil {
			return err
		}
	}
}
