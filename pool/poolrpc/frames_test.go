package poolrpc

import (
	"bytes"
	"net"
	"reflect"
	"slices"
	"testing"

	"dfs/internal/base/errors"
	"dfs/internal/net/mux"
	"dfs/pool/slot"
	"dfs/tests/support/golden"
)

func sampleFrames() [][]byte {
	d := pieces(3, 4, 0b101)[0]
	return [][]byte{
		request{typ: framePut, disk: 1, segment: 7, patience: 2e9, index: 300, slots: 1, chain: []slot.DiskID{2, 3}}.encode(),
		request{typ: frameGet, disk: 1, segment: 7, patience: 5e8, background: true, wants: []want{{3, slot.Full}}}.encode(),
		request{typ: frameSummary, disk: 1, segment: 7}.encode(),
		request{typ: frameDamaged, disk: 1, segment: 7, wants: []want{{3, 4}}}.encode(),
		encodeData(d)[0],
		encodeList([]slot.Info{d.Info}),
		frame{typ: frameHeartbeat}.encode(),
		frame{typ: frameDone}.encode(),
		blame(2, errors.New(errors.KindNoSpace, "full")).encode(),
	}
}

func TestGoldenFrames(t *testing.T) {
	golden.Check(t, "frames.v1", slices.Concat([]byte(mux.PoolMagic), []byte{version}, slices.Concat(sampleFrames()...)))
}

func TestDamagedFramesAreRefused(t *testing.T) {
	for _, b := range slices.Concat(sampleFrames(), sampleShardFrames()) {
		for i := range b {
			b[i]++
			if _, err := readFrame(bytes.NewReader(b), bodyBytesMax); err == nil {
				t.Errorf("byte %d of %x is not checked", i, b)
			}
			b[i]--
		}
	}
}

func TestNodeRefusesNewerVersion(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		conn, err := w.dialer("client")(t.Context(), w.nodes[0].Address)
		must(t, err)
		_, err = conn.Write(append([]byte(mux.PoolMagic), version+1))
		must(t, err)
		f, err := readFrame(conn, bodyBytesMax)
		must(t, err)
		wantKind(t, f.failure(), errors.KindTooNew)
	})
}

// roundTrip checks that what decodes survives its encoding.
func roundTrip[T any](t *testing.T, f frame, decode func(frame) (T, error), encode func(T) []byte) {
	first, err := decode(f)
	if err != nil {
		return
	}
	f, err = readFrame(bytes.NewReader(encode(first)), listBytesMax)
	must(t, err)
	if second, err := decode(f); err != nil || !reflect.DeepEqual(first, second) {
		t.Fatalf("%+v became %+v, %v", first, second, err)
	}
}

func FuzzFrames(f *testing.F) {
	for _, b := range slices.Concat(sampleFrames(), sampleShardFrames()) {
		f.Add(b[frameHeadBytes-1], b[frameHeadBytes:], b)
	}
	whole := NewSlot()
	f.Fuzz(func(t *testing.T, typ byte, body, rest []byte) {
		in := frame{frameType(typ), body}
		roundTrip(t, in, frame.request, request.encode)
		roundTrip(t, in, func(f frame) ([]slot.Info, error) { return f.list(testSegment) }, encodeList)
		roundTrip(t, in, func(f frame) (*Slot, error) { s := new(Slot); return s, f.head(testSegment, s) }, (*Slot).encodeHead)
		if in.failure() == nil {
			t.Fatal("a failure passes for a success")
		}
		r := read{whole: whole}
		r.Slot, r.Mask = 3, slot.Full
		if _, _ = r.receive(arriving(append(in.encode(), rest...))); r.Mask == 0 && len(rest) < slot.BlockSize {
			t.Fatal("a slot was read without its blocks")
		}
	})
}

// arriving returns the input of a connection on which these bytes arrive.
func arriving(b []byte) *input { return newInput(recorded{from: bytes.NewReader(b)}) }

type recorded struct {
	net.Conn
	from *bytes.Reader
}

func (r recorded) Read(p []byte) (int, error) { return r.from.Read(p) }
