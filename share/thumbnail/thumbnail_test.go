package thumbnail

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"image"
	"image/color"
	"image/draw"
	"io"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
)

// memoryFile is a File that counts its reads.
type memoryFile struct {
	data    []byte
	version Version
	reads   int
	onRead  func() error
}

func fileOf(data []byte) *memoryFile {
	return &memoryFile{data: data, version: Version{Size: int64(len(data))}, onRead: func() error { return nil }}
}

func (f *memoryFile) Version() (Version, error) { return f.version, nil }

func (f *memoryFile) ReadAt(p []byte, off int64) (int, error) {
	f.reads++
	if err := f.onRead(); err != nil {
		return 0, err
	}
	return bytes.NewReader(f.data).ReadAt(p, off)
}

func (f *memoryFile) get(ctx context.Context, m *Maker) (Image, error) {
	return m.Get(ctx, "anna", f, f.version)
}

func wantQuarters(t *testing.T, what string, data []byte, want string, side int) {
	t.Helper()
	made, err := fileOf(data).get(t.Context(), NewMaker())
	if err != nil {
		t.Errorf("%s: %v", what, err)
	} else if got, size := quartersOf(t, made); got != want || size != image.Pt(side, side) {
		t.Errorf("%s shows %q at %v, want %q at %d", what, got, size, want, side)
	}
}

func TestOrientations(t *testing.T) {
	upright := quarters(48, 32, "rgbw")
	for turned, want := range []string{"rgbw", "rgbw", "grwb", "wbgr", "bwrg", "rbgw", "brwg", "wgbr", "gwrb", "rgbw"} {
		for _, order := range []binary.AppendByteOrder{binary.BigEndian, binary.LittleEndian} {
			exif := exifOf(order, turned, nil)
			wantQuarters(t, "JPEG", jpegOf(t, upright, exif), want, 32)
			wantQuarters(t, "PNG", pngOf(t, upright, exif), want, 32)
			wantQuarters(t, "WebP", webpOf(stored(t, "lossy.webp")[12:], webpChunk("EXIF", exif)), want, 32)
		}
	}
}

func TestFormats(t *testing.T) {
	holed := quarters(48, 32, "r-bw")
	deep := image.NewNRGBA64(holed.Rect)
	draw.Draw(deep, deep.Rect, holed, image.Point{}, draw.Src)
	wantQuarters(t, "PNG", pngOf(t, holed, nil), "r-bw", 32)
	wantQuarters(t, "16-bit PNG", pngOf(t, deep, nil), "r-bw", 32)
	wantQuarters(t, "lossless WebP", stored(t, "lossless.webp"), "r-bw", 32)
	wantQuarters(t, "WebP with alpha", stored(t, "alpha.webp"), "r-bw", 32)
	wantQuarters(t, "progressive JPEG", stored(t, "progressive.jpg"), "rgbw", 32)
	wantQuarters(t, "RGB JPEG", stored(t, "rgb.jpg"), "rgbw", 32)
	wantQuarters(t, "JPEG with a trailer", append(stored(t, "progressive.jpg"), adobeRGB...), "rgbw", 32)
	wantQuarters(t, "tall JPEG", jpegOf(t, quarters(260, 600, "rgbw"), nil), "rgbw", sidePixels)
	wantQuarters(t, "one pixel", pngOf(t, quarters(1, 1, "b"), nil), "bbbb", 1)
	animation := gifOf(t, holed, quarters(48, 32, "wwww"))
	wantQuarters(t, "GIF whose later frames are cut", animation[:len(animation)-8], "r-bw", 32)
}

func TestAJPEGNeedsNoEndMarker(t *testing.T) {
	unended := func(data []byte) []byte { return bytes.TrimSuffix(data, []byte{0xff, markerEnd}) }
	baseline, progressive := unended(jpegOf(t, quarters(48, 32, "rgbw"), nil)), unended(stored(t, "progressive.jpg"))
	video := []byte("\x00\x00\x01\x0aftypmp42\xff\x47\x00\x02\xff\xc0\x00\x02SEFT") // has bytes that look like markers
	for what, data := range map[string][]byte{
		"baseline": baseline, "progressive": progressive, "half a marker": slices.Concat(baseline, []byte{0xff}),
		"a panorama with its video": slices.Concat(baseline, video),
		"restart markers":           slices.Concat(unended(stored(t, "restarts.jpg")), video),
		"a scan for each component": unended(stored(t, "scans.jpg")),
		// A decoder that saw this segment would allocate a copy, and show other colours.
		"late RGB":              slices.Concat(baseline, adobeRGB, []byte{0xff, markerEnd}),
		"late RGB, progressive": slices.Concat(progressive, adobeRGB, []byte{0xff, markerEnd}),
	} {
		wantQuarters(t, what, data, "rgbw", 32)
	}
}

func TestALossyWebPHasItsFullRange(t *testing.T) {
	const tolerance = 6 // of 255. The range of video is off by 16 or more
	for name, want := range map[string]string{"lossy.webp": "rgbw", "alpha.webp": "r-bw"} {
		p, err := headerOf(stored(t, name))
		must(t, err)
		decoded, err := p.decode(bytes.NewReader(stored(t, name)))
		must(t, err)
		small := shrink(decoded, 1)
		for i := range 4 {
			got, want := small.RGBAAt(8+i%2*16, 8+i/2*16), color.RGBAModel.Convert(colors[want[i]]).(color.RGBA)
			if max(got.R^want.R, got.G^want.G, got.B^want.B, got.A^want.A) > tolerance {
				t.Errorf("%s shows %v as %v", name, want, got)
			}
		}
	}
}

func TestShrinkAveragesWithoutHiddenColors(t *testing.T) {
	striped := image.NewNRGBA(image.Rect(0, 0, 2*sidePixels, 2*sidePixels))
	for i := range len(striped.Pix) / 4 {
		striped.SetNRGBA(i%striped.Rect.Dx(), i/striped.Rect.Dx(), colors["r-"[i%2]])
	}
	if got := shrink(striped, 1).RGBAAt(9, 9); got != (color.RGBA{R: 127, A: 127}) {
		t.Errorf("red and transparent stripes become %v", got)
	}
}

func TestPreviews(t *testing.T) {
	preview := func(width, height int) []byte { return jpegOf(t, quarters(width, height, "wbgr"), nil) }
	good, plain := preview(320, 240), jpegOf(t, quarters(400, 300, "rgbw"), nil)
	for what, c := range map[string]struct {
		preview []byte
		want    string
		side    int
	}{
		"good": {good, "rgbw", 240}, "small": {preview(160, 120), "wbgr", sidePixels},
		"of another shape": {preview(320, 260), "wbgr", sidePixels}, "cut": {good[:len(good)-200], "wbgr", sidePixels},
		"huge": {jpegHeader(markerBaseline, 8000, 6000, 0x11), "wbgr", sidePixels},
	} {
		const upsideDown = 3
		exif := segment(markerEXIF, slices.Concat(exifPrefix, exifOf(binary.BigEndian, upsideDown, c.preview)))
		wantQuarters(t, "a preview that is "+what, slices.Concat(plain[:2], exif, plain[2:]), c.want, c.side)
	}
}

func TestRefusalsAreCheapAndRemembered(t *testing.T) {
	small := quarters(48, 32, "rgbw")
	whole := jpegOf(t, small, nil)
	cut := func(data []byte) []byte { return data[:len(data)-30] }
	for what, c := range map[string]struct {
		data []byte
		size int64
		want Refusal
	}{
		"empty": {want: errNoPicture}, "text": {data: []byte("<svg></svg>"), want: errNoPicture},
		"huge file":        {data: whole, size: fileBytesMax + 1, want: errFileTooLarge},
		"cut JPEG":         {data: cut(whole), want: errDamaged},
		"cut PNG":          {data: cut(pngOf(t, small, nil)), want: errDamaged},
		"cut GIF":          {data: cut(gifOf(t, small)), want: errDamaged},
		"cut WebP":         {data: cut(stored(t, "lossy.webp")), want: errDamaged},
		"no sampling":      {data: jpegHeader(markerBaseline, 8, 8, 0), want: errDamaged},
		"cut progressive":  {data: cut(stored(t, "progressive.jpg")), want: errDamaged},
		"animated WebP":    {data: webpOf(webpChunk("ANIM", nil)), want: errAnimated},
		"108 megapixels":   {data: jpegHeader(markerBaseline, 12000, 9000, 0x22), want: errTooManyPixels},
		"long PNG":         {data: pngHeader(1<<24, 1, 8, 0), want: errTooManyPixels},
		"overflowing PNG":  {data: pngHeader(1<<32-1, 1<<32-1, 8, 0), want: errTooManyPixels},
		"large GIF":        {data: []byte("GIF89a\xff\xff\xff\xff\x00\x00\x00"), want: errTooManyPixels},
		"progressive JPEG": {data: jpegHeader(markerProgressive, 6000, 4000, 0x22), want: errTooMuchMemory},
		"RGB JPEG":         {data: jpegHeader(markerBaseline, 6000, 4000, 0x11, adobeRGB...), want: errTooMuchMemory},
		"16-bit PNG":       {data: pngHeader(5000, 4000, 16, 0), want: errTooMuchMemory},
		"interlaced PNG":   {data: pngHeader(5000, 4000, 8, 1), want: errTooMuchMemory},
		"lossless WebP":    {data: losslessHeader(6000, 4000), want: errTooMuchMemory},
	} {
		m, f := NewMaker(), fileOf(c.data)
		f.version.Size = max(f.version.Size, c.size)
		var err error
		if bytes := allocatedBy(func() { _, err = f.get(t.Context(), m) }); err != c.want || bytes > 1<<20 {
			t.Errorf("%s: %v, after allocating %d bytes", what, err, bytes)
		}
		f.reads = 0
		if _, err := f.get(t.Context(), m); err != c.want || f.reads > 0 {
			t.Errorf("%s, again: %v, after %d reads", what, err, f.reads)
		}
	}
}

func allocatedBy(run func()) int64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	run()
	runtime.ReadMemStats(&after)
	return int64(after.TotalAlloc - before.TotalAlloc)
}

func headerOf(data []byte) (picture, error) {
	return readHeader(io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data))))
}

func TestPhotosOfPhonesFit(t *testing.T) {
	for what, data := range map[string][]byte{
		"48 megapixels":                      jpegHeader(markerBaseline, 8064, 6048, 0x22),
		"50 megapixels at 4:2:2":             jpegHeader(markerBaseline, 8192, 6144, 0x21),
		"64 megapixels":                      jpegHeader(markerBaseline, 9248, 6936, 0x22),
		"12 megapixels, progressive":         jpegHeader(markerProgressive, 4032, 3024, 0x22),
		"8 megapixels, progressive at 4:4:4": jpegHeader(markerProgressive, 3264, 2448, 0x11),
		"4K, progressive at 4:4:4":           jpegHeader(markerProgressive, 3840, 2160, 0x11),
	} {
		if p, err := headerOf(data); err != nil || p.decodeBytes > decodeBytesMax || p.decodeBytes < p.pixels()*3/2 {
			t.Errorf("%s takes %d bytes: %v", what, p.decodeBytes, err)
		}
	}
}

func TestAnAdobeSegmentIsFoundAcrossReads(t *testing.T) {
	got, err := io.ReadAll(&jpegScans{content: iotest.OneByteReader(strings.NewReader("a\xee\xff\x00\xff\xeeb"))})
	if string(got) != "a\xee\xff\x00\xff" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestPassingFailuresAreNotRemembered(t *testing.T) {
	for _, want := range []error{syscall.EIO, context.Canceled, ErrChanged} {
		ctx, cancel := context.WithCancel(t.Context())
		m, f := NewMaker(), fileOf(stored(t, "progressive.jpg"))
		old := f.version
		f.onRead = func() error {
			switch isDecoding := f.reads == 2; {
			case !isDecoding:
			case want == ErrChanged:
				f.version.CtimeNanos++
			case want == context.Canceled:
				cancel()
			default:
				return want
			}
			return nil
		}
		if _, err := f.get(ctx, m); err != want {
			t.Errorf("got %v, want %v", err, want)
		}
		if known, ok := m.cache.Get(old); ok {
			t.Errorf("after %v, the cache has %v", want, known.err)
		}
		cancel()
	}
}

func TestADecoderMayPanicOrTakeTooLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := fileOf(stored(t, "progressive.jpg"))
		f.onRead = func() error { time.Sleep(2 * decodeTimeMax); return nil }
		_, err := f.get(t.Context(), NewMaker())
		must(t, err) // a slow cluster is not the picture's fault
		p, err := headerOf(f.data)
		must(t, err)
		for want, decode := range map[Refusal]func(io.Reader) (image.Image, error){
			errDamaged: func(io.Reader) (image.Image, error) { panic("index out of range") },
			errTooSlow: func(content io.Reader) (image.Image, error) {
				time.Sleep(decodeTimeMax + time.Second)
				if n, _ := content.Read(make([]byte, 1)); n > 0 {
					t.Error("the decoder can go on")
				}
				return nil, io.EOF
			},
		} {
			p.decode = decode
			if _, err := p.render(&source{ctx: t.Context()}, 1); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		}
	})
}

func TestCacheEvictsTheLeastRecentlyUsed(t *testing.T) {
	c := &cache{Limit: 3 * (entryBytes + 100)}
	made := outcome{image: Image{Data: make([]byte, 100)}}
	for _, inode := range []uint64{1, 2, 2, 3, 4} {
		c.Put(Version{Inode: inode}, made, made.bytes())
		c.Get(Version{Inode: 1})
	}
	for inode, want := range map[uint64]bool{1: true, 2: false, 3: true, 4: true} {
		if _, ok := c.Get(Version{Inode: inode}); ok != want {
			t.Errorf("the cache has %d: %t", inode, ok)
		}
	}
}

func TestTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns, started := newTurns(100, 2), make(chan string, 10)
		aborted, abort := context.WithCancel(t.Context())
		ask := func(ctx context.Context, account string, bytes int64) {
			go func() {
				if release, err := turns.take(ctx, account, bytes); err == nil {
					started <- account
					time.Sleep(time.Second)
					release()
				}
			}()
			time.Sleep(time.Millisecond)
		}
		for range 5 {
			ask(t.Context(), "a", 1)
		}
		ask(aborted, "x", 1)
		ask(t.Context(), "b", 1000)
		abort()
		// Two cores run a. Then b lets only one request of a go first, and runs alone.
		for _, want := range []string{"aa", "a", "b", "aa"} {
			got := ""
			for len(started) > 0 {
				got += <-started
			}
			if got != want {
				t.Errorf("%q have started, want %q", got, want)
			}
			time.Sleep(time.Second)
		}
	})
}

// FuzzGet checks that a file gives a thumbnail or a Refusal, within the memory that its header announces.
func FuzzGet(f *testing.F) {
	small := quarters(48, 32, "r-bw")
	exif := exifOf(binary.LittleEndian, 6, jpegOf(f, small, nil))
	for _, name := range []string{"lossy.webp", "lossless.webp", "alpha.webp", "progressive.jpg", "rgb.jpg"} {
		f.Add(stored(f, name))
	}
	f.Add(jpegOf(f, small, exif))
	f.Add(pngOf(f, small, exif))
	f.Add(gifOf(f, small))
	f.Fuzz(func(t *testing.T, data []byte) {
		const slackBytes = 4 << 20
		p, _ := headerOf(data)
		var err error
		bytes := allocatedBy(func() { _, err = fileOf(data).get(t.Context(), NewMaker()) })
		if _, isRefusal := errors.AsType[Refusal](err); err != nil && !isRefusal {
			t.Error(err)
		}
		if bytes > p.decodeBytes+p.tableBytes+slackBytes {
			t.Errorf("allocated %d bytes, announced %d and %d", bytes, p.decodeBytes, p.tableBytes)
		}
	})
}
