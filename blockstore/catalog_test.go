package blockstore

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"dfs/internal/base/errors"
)

func put(key, value string, ifVersion uint64) CatalogOp {
	return CatalogOp{Action: CatalogPut, Key: key, Value: []byte(value), IfVersion: ifVersion}
}

func catalogScript(t *testing.T) *script {
	p := newScript(t)
	p.ok(activation(FeatureCatalog, 0))
	return p
}

func sampleCatalog(t testing.TB) *State {
	s := NewState()
	for i, cmd := range []Command{activation(FeatureCatalog, 0), CatalogCommand(put("b/1", "one", 0), put("a", "", 0))} {
		if res, _ := s.Apply(uint64(i+1), cmd); res.Err != nil {
			t.Fatal(res.Err)
		}
	}
	return s
}

func TestCatalogGolden(t *testing.T) {
	golden(t, "state-v2-catalog.hex", sampleCatalog(t).Encode())
	cmd := CatalogCommand(put("a", "one", 7), CatalogOp{Action: CatalogDelete, Key: "b", IfVersion: AnyVersion})
	golden(t, "command-catalog-v1.hex", cmd.Encode())
	cmd = activation(FeatureCatalog, 3)
	golden(t, "command-activate-v1.hex", cmd.Encode())
}

// TestCatalogMatchesModel applies random changes to the catalog and to a map, and reloads the state after each.
func TestCatalogMatchesModel(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	keys := []string{"a", "a/1", "a/2", "a0", "b/1"}
	p, model, version := catalogScript(t), map[string]CatalogEntry{}, uint64(0)
	for range 2000 {
		var ops []CatalogOp
		next, holds, changes := maps.Clone(model), true, false
		for _, i := range r.Perm(len(keys))[:1+r.IntN(3)] {
			old, found := model[keys[i]]
			op := CatalogOp{Action: CatalogAction(1 + r.IntN(3)), Key: keys[i]}
			op.IfVersion = []uint64{old.Version, old.Version, AnyVersion, 0, old.Version + 1}[r.IntN(5)]
			holds = holds && (op.IfVersion == old.Version || op.IfVersion == AnyVersion)
			if op.Action == CatalogPut {
				op.Value = fmt.Append(nil, r.Uint32())
				next[op.Key], changes = CatalogEntry{op.Key, op.Value, p.index + 1}, true
			} else if op.Action == CatalogDelete && found {
				delete(next, op.Key)
				changes = true
			}
			ops = append(ops, op)
		}
		if cmd := CatalogCommand(ops...); !holds {
			p.refused(errors.KindStale, cmd)
		} else if index := p.ok(cmd).Index; changes {
			model, version = next, index
			clear(cmd.Record) // the catalog must not alias the log entry
		}
		compareCatalog(t, p.s, model, version)
		reloaded, err := DecodeState(p.s.Encode())
		if err != nil || reloaded.catalog.bytes != p.s.catalog.bytes {
			t.Fatalf("reloading: %v", err)
		}
		p.s = reloaded
	}
}

func compareCatalog(t *testing.T, s *State, model map[string]CatalogEntry, version uint64) {
	t.Helper()
	same := func(a, b CatalogEntry) bool {
		return a.Key == b.Key && a.Version == b.Version && bytes.Equal(a.Value, b.Value)
	}
	var below []CatalogEntry
	for _, key := range slices.Sorted(maps.Keys(model)) {
		if got, found := s.CatalogGet(key); !found || !same(got, model[key]) {
			t.Fatalf("got %+v, want %+v", got, model[key])
		}
		if strings.HasPrefix(key, "a/") {
			below = append(below, model[key])
		}
	}
	if got := s.CatalogList("a/"); !slices.EqualFunc(got, below, same) {
		t.Fatalf("listed %+v, want %+v", got, below)
	}
	if count := len(s.CatalogList("")); count != len(model) || s.CatalogVersion() != version {
		t.Fatalf("%d entries at version %d, want %d at %d", count, s.CatalogVersion(), len(model), version)
	}
}

func TestCatalogRefusesBadChanges(t *testing.T) {
	large := strings.Repeat("v", CatalogValueBytesMax)
	for name, tc := range map[string]struct {
		cmd  Command
		kind errors.Kind
	}{
		"no operations": {CatalogCommand(), errors.KindInvalid},
		"garbage":       {Command{Kind: CmdChangeCatalog, Record: []byte{1, 9}}, errors.KindInvalid},
		"no key":        {CatalogCommand(put("", "", 0)), errors.KindInvalid},
		"no action":     {CatalogCommand(CatalogOp{Key: "a"}), errors.KindInvalid},
		"key twice":     {CatalogCommand(put("a", "", 0), put("a", "", 0)), errors.KindInvalid},
		"stray value":   {CatalogCommand(CatalogOp{Action: CatalogDelete, Key: "a", Value: []byte("v")}), errors.KindInvalid},
		"long key":      {CatalogCommand(put(large[:CatalogKeyBytesMax+1], "", 0)), errors.KindNameTooLong},
		"large value":   {CatalogCommand(put("a", large+"v", 0)), errors.KindTooBig},
		"many":          {CatalogCommand(make([]CatalogOp, CatalogOpsMax+1)...), errors.KindTooBig},
		"large change":  {CatalogCommand(slices.Repeat([]CatalogOp{put("a", large, 0)}, 17)...), errors.KindTooBig},
	} {
		t.Run(name, func(t *testing.T) {
			if err := tc.cmd.Validate(); !errors.Is(err, tc.kind) {
				t.Errorf("Validate: %v", err)
			}
			catalogScript(t).refused(tc.kind, tc.cmd)
		})
	}
}

func TestFullCatalogStillReplacesEntries(t *testing.T) {
	const keyBytes = 8
	for _, valueBytes := range []int{0, CatalogValueBytesMax - keyBytes} {
		p, value := catalogScript(t), strings.Repeat("v", valueBytes)
		for i := range min(CatalogEntriesMax, CatalogBytesMax/(keyBytes+valueBytes)) {
			p.ok(CatalogCommand(put(fmt.Sprintf("%08d", i), value, 0)))
		}
		p.refused(errors.KindNoSpace, CatalogCommand(put("x", "", 0)))
		p.ok(CatalogCommand(put("x", "", 0), CatalogOp{Action: CatalogDelete, Key: "00000000", IfVersion: AnyVersion}))
	}
}

func TestDecodeStateChecksCatalog(t *testing.T) {
	for name, spoil := range map[string]func(c *catalog){
		"order":         func(c *catalog) { slices.Reverse(c.entries) },
		"version":       func(c *catalog) { c.version++ },
		"entry version": func(c *catalog) { c.entries[0].Version = 0 },
	} {
		s := sampleCatalog(t)
		spoil(&s.catalog)
		if _, err := DecodeState(s.Encode()); !errors.Is(err, errors.KindCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
