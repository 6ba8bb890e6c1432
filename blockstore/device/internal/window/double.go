package window

import (
	"bytes"
	"encoding/binary"
	stderrors "errors"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"

	"dfs/blockstore/device/internal/geom"
	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// The double-write area: two files of frames, double.0 and double.1. A block that was changed in part cannot be made anew from the log if a
// loss of power tears it, so its whole content goes there, durably, before the first write to its own place after each checkpoint. A
// block that was rewritten whole since then needs none.
//
//	frame: a head of 4096 bytes, then the images' data, 4096 bytes each
//
//	0   8  magic "dfs\x89dbl\n"
//	8   4  format version, little-endian
//	12  4  CRC32C of the rest of the head, from byte 16 on
//	16  16 device id
//	32  8  salt: random, the same in all frames that follow each other from the file's beginning
//	40  4  number of the frame among those, from 0 on
//	44  4  number of images, 1 to 128
//	48  8  index: what had been applied when the images were taken; they are as of that index or newer
//	56     for each image: vdisk (8), block (8), its entry in the checksum file (4), with which the data is checked
//
// A device with layers writes version 2. Each image there ends with the window of its layer (8).
//
// Frames end where the head is none, or of another device, salt or number. A frame whose data is torn was not synced, so none of its blocks had been written
// to its place.
//
// # Recovery
//
//  1. Images older than the last finished checkpoint are passed over: that checkpoint's sync has made their blocks durable.
//  2. A block that does not fit its checksum entry gets data and entry of an image of it: of the first, or of the first that was not itself of a suspect
//     block (suspects.go), if there is one. The redo brings it from there to its exact content, as from any state between the checkpoint and the end of the log.
//  3. All files are synced. No image is needed from here on.
//
// While a checkpoint is being finished the frames before it are in one file, and those behind it in the other.
const (
	doubleMagic     = "dfs\x89dbl\n"
	doubleVersion   = 1
	doubleFixed     = 56
	doubleImageSize = 20
	doubleFrameMax  = 128 // images of a frame

	doubleLayerVersion   = 2
	doubleLayerImageSize = 28
)

// doubleFull is how many bytes of images are a reason for a checkpoint, which makes them needless; on a small disk, a thirty-second of what it had
// free when the device was opened or at the last commit is. What a file takes beyond that goes back to the host then.
const doubleFull = 64 << 20

func doubleName(i int) string { return fmt.Sprintf("double.%d", i) }

// Image is a block as it is to be written to its place.
type Image struct {
	wal.Addr
	entry uint32
	data  []byte

	layered bool // win is valid; the same for all images of a frame
	win     ID   // of the block's layer
}

// frameFormat returns the version of a frame and the size of an image's description.
func frameFormat(layered bool) (version uint32, imageSize int) {
	if layered {
		return doubleLayerVersion, doubleLayerImageSize
	}
	return doubleVersion, doubleImageSize
}

// BelongsTo reports whether x is an image of a block of that layer. The window names the layer, because a fold since the
// checkpoint may have changed its birth.
func (x *Image) BelongsTo(win ID, birth uint64) bool {
	return win != None && (x.layered && win == x.win || !x.layered && birth == 0)
}

// double is the area. Its lock comes behind a chunk's.
type double struct {
	files    [2]File // from Open on
	restored int     // blocks that Open has put into their places

	mu    sync.Mutex // held over the I/O of a save
	cur   int        // the file that is written
	end   int64      // where its next frame begins
	salt  uint64
	frame uint32
	bytes atomic.Int64 // in the file that is written
	keep  int64        // bytes of images that are a reason for a checkpoint: doubleFull or less
	takes [2]int64     // how far the files may hold space on the host

	round atomic.Uint64 // grows with each checkpoint: from then on every block needs an image again
}

// saved is the slots of a chunk that are safe from tearing since a checkpoint: an image of them is in the area, or the log has
// them whole. Forgotten with the chunk, which costs another image. Guarded by the chunk's lock.
type saved struct {
	round uint64
	slots geom.SlotSet
}

// safe tells whether slot of w can be written in place.
func (w *Window) safe(slot int) bool {
	return w.saved.round == w.Store.double.round.Load() && w.saved.slots.Has(slot)
}

// setSafe notes that slot of w can be written in place until the checkpoint behind round.
func (w *Window) setSafe(slot int, round uint64) {
	if w.saved.round != round {
		w.saved = saved{round: round}
	}
	w.saved.slots.Add(slot)
}

// ForgetImages makes every block need an image again.
func (w *Window) ForgetImages() { w.saved = saved{} }

// save makes images durable.
func (s *Store) save(images []Image) error {
	if len(images) == 0 {
		return nil
	}
	a := &s.double
	a.mu.Lock()
	defer a.mu.Unlock()
	index := s.status.Applied.Load()
	var bufs [][]byte
	size := int64(0)
	for len(images) > 0 {
		n := min(len(images), doubleFrameMax)
		bufs = append(bufs, encodeDoubleHead(s.status.DeviceID, a.salt, a.frame, index, images[:n]))
		for i := range images[:n] {
			bufs = append(bufs, images[i].data)
		}
		images = images[n:]
		size += int64(1+n) * blockSize
		a.frame++
	}
	f := a.files[a.cur]
	if err := f.WriteBuffers(bufs, a.end); err != nil {
		return err
	}
	a.end += size
	a.takes[a.cur] = max(a.takes[a.cur], a.end)
	a.bytes.Store(a.end)
	return f.Sync()
}

// begin starts the file anew. mu is held, or nobody else has the device.
func (a *double) begin(cur int) {
	a.cur, a.end, a.frame, a.salt = cur, 0, 0, rand.Uint64()
	a.bytes.Store(0)
}

// NextRound says that a checkpoint begins, and whether the one before it is finished: then the file with the frames from before that is needed no more.
// Nothing is late.
func (s *Store) NextRound(finished bool) {
	a := &s.double
	a.mu.Lock()
	defer a.mu.Unlock()
	a.round.Add(1)
	if finished {
		a.begin(1 - a.cur)
	}
}

// ShrinkDouble gives the host what the file with the frames from before the last finished checkpoint takes beyond keep. Commits are serial: nobody begins
// that file anew meanwhile.
func (s *Store) ShrinkDouble() error {
	a := &s.double
	a.mu.Lock()
	i := 1 - a.cur
	f, from, to := a.files[i], s.ScratchLimit(), a.takes[i]
	a.takes[i] = min(from, to)
	a.mu.Unlock()
	if to <= from {
		return nil
	}
	return f.Punch(from, to-from)
}

func encodeDoubleHead(device [16]byte, salt uint64, frame uint32, index uint64, images []Image) []byte {
	b := make([]byte, blockSize)
	copy(b, doubleMagic)
	version, imageSize := frameFormat(images[0].layered)
	binary.LittleEndian.PutUint32(b[8:], version)
	copy(b[16:], device[:])
	binary.LittleEndian.PutUint64(b[32:], salt)
	binary.LittleEndian.PutUint32(b[40:], frame)
	binary.LittleEndian.PutUint32(b[44:], uint32(len(images)))
	binary.LittleEndian.PutUint64(b[48:], index)
	for i, x := range images {
		p := b[doubleFixed+i*imageSize:]
		binary.LittleEndian.PutUint64(p, x.VDisk)
		binary.LittleEndian.PutUint64(p[8:], x.Block)
		binary.LittleEndian.PutUint32(p[16:], x.entry)
		if x.layered {
			binary.LittleEndian.PutUint64(p[20:], uint64(x.win))
		}
	}
	binary.LittleEndian.PutUint32(b[12:], crc.Checksum(b[16:]))
	return b
}

// doubleHead is a decoded head.
type doubleHead struct {
	device [16]byte
	salt   uint64
	frame  uint32
	index  uint64
	images []Image // without data
}

// decodeDoubleHead reads a head. ok: it is one. KindTooNew.
func decodeDoubleHead(b []byte) (h doubleHead, ok bool, err error) {
	if len(b) != blockSize || !bytes.HasPrefix(b, []byte(doubleMagic)) || binary.LittleEndian.Uint32(b[12:]) != crc.Checksum(b[16:]) {
		return h, false, nil
	}
	v := binary.LittleEndian.Uint32(b[8:])
	if v > doubleLayerVersion {
		return h, false, errors.New(errors.KindTooNew, "the double-write area has format version %d; this program knows up to %d: use a newer dfs", v, doubleLayerVersion)
	}
	n := binary.LittleEndian.Uint32(b[44:])
	layered := v == doubleLayerVersion
	_, imageSize := frameFormat(layered)
	if n == 0 || n > doubleFrameMax {
		return h, false, nil
	}
	copy(h.device[:], b[16:])
	h.salt, h.frame, h.index = binary.LittleEndian.Uint64(b[32:]), binary.LittleEndian.Uint32(b[40:]), binary.LittleEndian.Uint64(b[48:])
	for i := range int(n) {
		p := b[doubleFixed+i*imageSize:]
		x := Image{
			Addr:  wal.Addr{VDisk: binary.LittleEndian.Uint64(p), Block: binary.LittleEndian.Uint64(p[8:])},
			entry: binary.LittleEndian.Uint32(p[16:]),
		}
		if layered {
			x.layered, x.win = true, ID(binary.LittleEndian.Uint64(p[20:]))
		}
		h.images = append(h.images, x)
	}
	return h, true, nil
}

// openDouble is the recovery of the area. The map and the files are open, and windows in nobody's use are empty.
func (s *Store) openDouble(index uint64, locate Locator) error {
	found := 0
	for i := range s.double.files {
		f, err := s.files.vol.Open(doubleName(i), false)
		if stderrors.Is(err, os.ErrNotExist) {
			f, err = s.files.vol.Open(doubleName(i), true)
		}
		if err != nil {
			return err
		}
		s.double.files[i] = f
		if s.double.takes[i], err = f.Size(); err != nil {
			return err
		}
		n, err := s.restoreFrom(f, index, locate)
		if err != nil {
			return fmt.Errorf("%s: %w", doubleName(i), err)
		}
		found += n
	}
	if found > 0 {
		for _, f := range s.files.all() {
			if err := f.File.Sync(); err != nil {
				return err
			}
		}
	}
	free, err := s.files.vol.Free()
	if err != nil {
		return err
	}
	s.lastFree.Store(int64(free))
	s.double.keep = int64(min(doubleFull, max(free/32, doubleFrameMax*blockSize)))
	s.double.begin(0)
	return nil
}

// restoreFrom puts the images of f that are needed in their blocks' places, and returns how many there are that are not too old.
func (s *Store) restoreFrom(f File, index uint64, locate Locator) (found int, err error) {
	size, err := f.Size()
	if err != nil || s.status.Incomplete.Load() {
		return 0, err
	}
	buf := make([]byte, doubleFrameMax*blockSize)
	head := make([]byte, blockSize)
	var salt uint64
	for at, frame := int64(0), uint32(0); at < size; frame++ {
		if err := f.ReadAt(head, at); err != nil {
			if mediumError(err) {
				return found, nil
			}
			return found, err
		}
		h, ok, err := decodeDoubleHead(head)
		if frame == 0 {
			salt = h.salt
		}
		if err != nil || !ok || h.device != s.status.DeviceID || h.salt != salt || h.frame != frame {
			return found, err
		}
		at += blockSize
		data := buf[:len(h.images)*blockSize]
		if h.index >= index {
			if err := f.ReadAt(data, at); err != nil && !mediumError(err) {
				return found, err
			}
			for i := range h.images {
				h.images[i].data = data[i*blockSize : (i+1)*blockSize]
				if err := s.restore(&h.images[i], locate); err != nil {
					return found, err
				}
			}
			found += len(h.images)
		}
		at += int64(len(data))
	}
	return found, nil
}

// restore puts an image in its block's place if what is there does not fit, or does only as a suspect while the image is of none: then it is of
// before the block rotted, or of after its repair.
func (s *Store) restore(x *Image, locate Locator) error {
	id := geom.ChunkOf(x.VDisk, x.Block)
	if !geom.SpanValid(wal.Span{VDisk: x.VDisk, Block: x.Block, Count: 1}) {
		return nil
	}
	is := compareSum(x.entry, BlockSum(x.VDisk, x.Block, x.data))
	if is == Unfit {
		return nil
	}
	win, err := locate(x)
	if err != nil || win == None {
		return err
	}
	w := &Window{Store: s, Chunk: id, win: win}
	if err := w.readSums(); err != nil { // an absent block was trimmed after the checkpoint: that is no tearing
		return err
	}
	slot := int(x.Block - geom.ChunkFirst(id.Chunk))
	var own [blockSize]byte
	if f, err := w.ReadSlot(slot, own[:], false); err != nil || f == fits || f == is {
		return err
	}
	s.double.restored++
	return w.put(slot, x.data, x.entry)
}

// EmptyDouble makes the area worthless, durably: the device's index may be about to fall, and what is on the disk needs no image. It takes no
// space: a copy that has just filled the disk must end. What a file has on the disk it keeps.
func (s *Store) EmptyDouble() error {
	a := &s.double
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, f := range a.files {
		var head [blockSize]byte
		err := f.ReadAt(head[:], 0)
		if err != nil && !mediumError(err) {
			return err
		}
		if err != nil || head != zeroBlock { // zeros may be a hole
			if err := f.WriteBuffers([][]byte{zeroBlock[:]}, 0); err != nil {
				return err
			}
		}
		if err := f.Sync(); err != nil { // or have been written by a process that was killed
			return err
		}
	}
	a.round.Add(1)
	a.begin(0)
	return nil
}

// used is the space that the files take on the host, in bytes.
func (a *double) used() (sum uint64, err error) {
	for _, f := range a.files {
		n, err := f.Used()
		if err != nil {
			return 0, err
		}
		sum += n
	}
	return sum, nil
}

// close closes the files.
func (a *double) close() error {
	var err error
	for _, f := range a.files {
		if f != nil {
			err = stderrors.Join(err, f.Close())
		}
	}
	return err
}
