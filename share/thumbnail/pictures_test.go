package thumbnail

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"image"
	"image/color"
	"image/draw"
	"image/gif"
	"image/jpeg"
	"image/png"
	"os"
	"slices"
	"testing"

	"dfs/tests/support/expect"
)

// colors names the colours of the test pictures. A dash is transparent.
var colors = map[byte]color.NRGBA{
	'r': {R: 255, A: 255}, 'g': {G: 255, A: 255}, 'b': {B: 255, A: 255}, 'w': {R: 255, G: 255, B: 255, A: 255}, '-': {G: 255},
}

var must = expect.NoError

// quarters paints four colours in reading order.
func quarters(width, height int, names string) *image.NRGBA {
	painted := image.NewNRGBA(image.Rect(0, 0, width, height))
	for y := range height {
		for x := range width {
			painted.SetNRGBA(x, y, colors[names[2*y/height*2+2*x/width]])
		}
	}
	return painted
}

// quartersOf is the inverse of quarters.
func quartersOf(t *testing.T, thumbnail Image) (names string, size image.Point) {
	t.Helper()
	decoded, format, err := image.Decode(bytes.NewReader(thumbnail.Data))
	must(t, err)
	if thumbnail.ContentType != "image/"+format {
		t.Errorf("a %s has the type %s", format, thumbnail.ContentType)
	}
	size = decoded.Bounds().Size()
	for i := range 4 {
		r, g, b, a := decoded.At(size.X*(1+i%2*2)/4, size.Y*(1+i/2*2)/4).RGBA()
		for name, c := range colors {
			if wantR, wantG, wantB, wantA := c.RGBA(); max(r^wantR, g^wantG, b^wantB, a^wantA) < 0x2000 {
				names += string(name)
			}
		}
	}
	return names, size
}

// exifOf makes EXIF data with two directories.
func exifOf(order binary.AppendByteOrder, turned int, preview []byte) []byte {
	const short, long, secondDirectoryAt, previewAt = 3, 4, 26, 56
	data := []byte("MM\x00*")
	if order == binary.LittleEndian {
		data = []byte("II*\x00")
	}
	for _, field := range []any{uint32(8),
		1, tagOrientation, short, uint32(1), turned, 0, uint32(secondDirectoryAt),
		2, tagPreviewOffset, long, uint32(1), uint32(previewAt), tagPreviewLength, long, uint32(1), uint32(len(preview)), uint32(0),
	} {
		if number, isShort := field.(int); isShort {
			data = order.AppendUint16(data, uint16(number))
		} else {
			data = order.AppendUint32(data, field.(uint32))
		}
	}
	return append(data, preview...)
}

func segment(marker byte, data []byte) []byte {
	return append(binary.BigEndian.AppendUint16([]byte{0xff, marker}, uint16(len(data)+2)), data...)
}

func jpegOf(t testing.TB, from image.Image, exif []byte) []byte {
	var out bytes.Buffer
	must(t, jpeg.Encode(&out, from, nil))
	return slices.Insert(out.Bytes(), 2, segment(markerEXIF, slices.Concat(exifPrefix, exif))...)
}

// jpegHeader has no pixels. sampling is that of the first of three components.
func jpegHeader(marker byte, width, height int, sampling byte, segments ...byte) []byte {
	frame := []byte{8, byte(height >> 8), byte(height), byte(width >> 8), byte(width), 3, 1, sampling, 0, 2, 0x11, 0, 3, 0x11, 0}
	return slices.Concat([]byte{0xff, 0xd8}, segments, segment(marker, frame), segment(markerScan, make([]byte, 10)))
}

var adobeRGB = segment(markerAdobe, []byte("Adobe\x00\x64\x00\x00\x00\x00\x00"))

func pngChunkOf(kind string, data []byte) []byte {
	chunk := slices.Concat(binary.BigEndian.AppendUint32(nil, uint32(len(data))), []byte(kind), data)
	return binary.BigEndian.AppendUint32(chunk, crc32.ChecksumIEEE(chunk[4:]))
}

func pngOf(t testing.TB, from image.Image, exif []byte) []byte {
	const headerBytes = 33
	var out bytes.Buffer
	must(t, png.Encode(&out, from))
	return slices.Insert(out.Bytes(), headerBytes, pngChunkOf("eXIf", exif)...)
}

func pngHeader(width, height uint32, depth, interlace byte) []byte {
	size := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, width), height)
	return slices.Concat([]byte("\x89PNG\r\n\x1a\n"), pngChunkOf("IHDR", append(size, depth, 6, 0, 0, interlace)), pngChunkOf("IDAT", nil))
}

func gifOf(t testing.TB, frames ...image.Image) []byte {
	var all gif.GIF
	for _, from := range frames {
		frame := image.NewPaletted(from.Bounds(), color.Palette{colors['r'], colors['g'], colors['b'], colors['w'], colors['-']})
		draw.Draw(frame, frame.Rect, from, image.Point{}, draw.Src)
		all.Image = append(all.Image, frame)
		all.Delay = append(all.Delay, 1)
	}
	var out bytes.Buffer
	must(t, gif.EncodeAll(&out, &all))
	return out.Bytes()
}

func webpChunk(kind string, data []byte) []byte {
	return slices.Concat([]byte(kind), binary.LittleEndian.AppendUint32(nil, uint32(len(data))), data, make([]byte, len(data)%2))
}

func webpOf(chunks ...[]byte) []byte {
	return webpChunk("RIFF", append([]byte("WEBP"), slices.Concat(chunks...)...))
}

func losslessHeader(width, height uint32) []byte {
	return webpOf(webpChunk("VP8L", binary.LittleEndian.AppendUint32([]byte{0x2f}, (width-1)|(height-1)<<14)))
}

// stored returns a picture of 48 by 32 pixels in a form that Go cannot write. cwebp, cjpeg and jpegtran have made these.
func stored(t testing.TB, name string) []byte {
	data, err := os.ReadFile("testdata/" + name)
	must(t, err)
	return data
}
