package reuse

import (
	"bytes"
	"encoding/hex"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
	"dfs/wal"
)

// blocksOf returns a block for each letter.
func blocksOf(letters string) (data []byte) {
	for _, letter := range []byte(letters) {
		data = append(data, bytes.Repeat([]byte{letter}, wal.BlockSize)...)
	}
	return data
}

func setOf(letters string) *Blocks {
	set := NewBlocks()
	for _, letter := range letters {
		set.Add(blocksOf(string(letter)))
	}
	return set
}

func layerOf(letters string, next blockstore.View) (l PeerLayer) {
	l.Data, l.Next = blocksOf(letters), next
	return l
}

func serveOne(have Digests, whole PeerLayer) Layer {
	return expect.Value(Serve(have, 0, func(blockstore.View) (PeerLayer, error) { return whole, nil }))[0]
}

func TestOnlyMissingBlocksTravel(t *testing.T) {
	local, whole := setOf("abbc"), layerOf("cxaay", 0)
	l := serveOne(local.Digests(), whole)
	if !bytes.Equal(l.Data, blocksOf("xy")) || len(local.Digests().List) != 3*DigestBytes {
		t.Errorf("%d bytes of digests bring %d bytes of blocks", len(local.Digests().List), len(l.Data))
	}
	if got, err := local.Rebuild(l); err != nil || !reflect.DeepEqual(got, whole) {
		t.Errorf("the rebuilt layer differs, or %v", err)
	}
	if bytes.Equal(local.Digests().List, setOf("abbc").Digests().List) {
		t.Error("the digests are predictable")
	}
}

// TestGoldenReply pins the digest, the references and the checksum, on which all releases must agree.
func TestGoldenReply(t *testing.T) {
	digestOfA := expect.Value(hex.DecodeString("98eba7fca92ff31a31a193f433230760")) // by openssl mac
	l := serveOne(Digests{Salt: []byte("a salt of 16 B.."), List: digestOfA}, layerOf("xa", 0))
	if !bytes.Equal(l.Refs, []byte{0, 0, 1, 0}) || l.Checksum != 0x30e37999 {
		t.Errorf("references %v, checksum %#x", l.Refs, l.Checksum)
	}
}

func TestRebuildRefusesWhatDoesNotAddUp(t *testing.T) {
	for name, damage := range map[string]func(l *Layer, local *Blocks){
		"another block":       func(l *Layer, _ *Blocks) { l.Refs[0] = 2 },
		"no such block":       func(l *Layer, _ *Blocks) { l.Refs[0] = 3 },
		"too many references": func(l *Layer, _ *Blocks) { l.Refs = bytes.Repeat([]byte{1, 0}, 1000) },
		"too little data":     func(l *Layer, _ *Blocks) { l.Data = l.Data[1:] },
		"too much data":       func(l *Layer, _ *Blocks) { l.Data = append(l.Data, 0) },
		"a bit flips in RAM":  func(_ *Layer, local *Blocks) { local.blocks[0][7] ^= 1 },
	} {
		local := setOf("ab")
		l := serveOne(local.Digests(), layerOf("ax", 0))
		damage(&l, local)
		if _, err := local.Rebuild(l); !errors.Is(err, errors.KindInvalid) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestServeRefusesBadDigests(t *testing.T) {
	for _, size := range []int{DigestBytes + 1, DigestBytes << 16} {
		_, err := Serve(Digests{Salt: make([]byte, saltBytes), List: make([]byte, size)}, 0, nil)
		expect.Error(t, err, errors.KindInvalid, "digests")
	}
	_, err := Serve(Digests{List: make([]byte, DigestBytes)}, 0, nil)
	expect.Error(t, err, errors.KindInvalid, "salt")
}

// TestReplyEnds serves a stack without a last layer.
func TestReplyEnds(t *testing.T) {
	for name, c := range map[string]struct {
		local      string
		readTakes  time.Duration
		thirdRead  error
		wantLayers int
	}{
		"no digests":         {wantLayers: 1},
		"many layers":        {local: "ab", wantLayers: replyLayers},
		"many bytes":         {local: "x", wantLayers: replyBytes / (2 * wal.BlockSize)},
		"a slow disk":        {local: "ab", readTakes: replyTime / 4, wantLayers: 4},
		"a deleted snapshot": {local: "ab", thirdRead: errors.Of(errors.KindStale), wantLayers: 2},
		"a damaged layer":    {local: "ab", thirdRead: errors.Of(errors.KindCorrupt)},
	} {
		synctest.Test(t, func(t *testing.T) {
			reply, err := Serve(setOf(c.local).Digests(), 0, func(from blockstore.View) (PeerLayer, error) {
				time.Sleep(c.readTakes)
				if from == 2 && c.thirdRead != nil {
					return PeerLayer{}, c.thirdRead
				}
				return layerOf("ab", from+1), nil
			})
			if len(reply) != c.wantLayers || (err != nil) != (c.wantLayers == 0) {
				t.Errorf("%s: %d layers, %v", name, len(reply), err)
			}
		})
	}
}
