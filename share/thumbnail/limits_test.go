package thumbnail

import (
	"encoding/binary"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"testing"
)

// headerMaker returns the header of a picture of one kind.
type headerMaker func(width, height int) []byte

// megapixelsMax returns the most whole megapixels that get a thumbnail, in the shape 4:3.
func (header headerMaker) megapixelsMax(t *testing.T) int {
	for megapixels := 1; ; megapixels++ {
		height := int(math.Sqrt(float64(megapixels) * 1e6 * 3 / 4))
		p, err := headerOf(header(megapixels*1e6/height, height))
		if err == errTooManyPixels || p.decodeBytes > decodeBytesMax {
			return megapixels - 1
		}
		must(t, err)
	}
}

func jpegKinds(sampling byte, segments ...byte) []headerMaker {
	return []headerMaker{
		func(width, height int) []byte {
			return jpegHeader(markerBaseline, width, height, sampling, segments...)
		},
		func(width, height int) []byte {
			return jpegHeader(markerProgressive, width, height, sampling, segments...)
		},
	}
}

func cmykKind(marker byte) headerMaker {
	return func(width, height int) []byte {
		frame := []byte{8, byte(height >> 8), byte(height), byte(width >> 8), byte(width), 4,
			'C', 0x11, 0, 'M', 0x11, 0, 'Y', 0x11, 0, 'K', 0x11, 0}
		return slices.Concat([]byte{0xff, 0xd8}, segment(marker, frame), segment(markerScan, make([]byte, 12)))
	}
}

func pngKinds(depth byte) []headerMaker {
	return []headerMaker{
		func(width, height int) []byte { return pngHeader(uint32(width), uint32(height), depth, 0) },
		func(width, height int) []byte { return pngHeader(uint32(width), uint32(height), depth, 1) },
	}
}

func appendSize(to []byte, width, height int) []byte {
	return binary.LittleEndian.AppendUint32(to, uint32(width|height<<16))
}

func gifKind(width, height int) []byte {
	return append(appendSize([]byte("GIF89a"), width, height), 0, 0, 0)
}

func losslessKind(width, height int) []byte { return losslessHeader(uint32(width), uint32(height)) }

// lossyKind announces a frame of 5 MiB. The chunks follow that frame.
func lossyKind(chunks ...[]byte) headerMaker {
	const sizeAt = 26
	data := webpOf(webpChunk("VP8 ", append([]byte("\x00\x00\x00\x9d\x01\x2a"), make([]byte, 5<<20)...)), slices.Concat(chunks...))
	return func(width, height int) []byte {
		copy(data[sizeAt:], appendSize(nil, width, height))
		return data
	}
}

func TestTheDocsHaveTheTrueLimits(t *testing.T) {
	page, err := os.ReadFile("../../docs/internals/shares.md")
	must(t, err)
	wanted := []string{fmt.Sprintf("| memory for decoding | %d MiB for the share", decodeBytesMax>>20)}
	for picture, kinds := range map[string][]headerMaker{
		"JPEG with 4:2:0 colour, as from most phones":  jpegKinds(0x22),
		"JPEG with 4:2:2 colour, as from most cameras": jpegKinds(0x21),
		"JPEG with 4:4:4 colour, as from many editors": jpegKinds(0x11),
		"JPEG in RGB":                           jpegKinds(0x11, adobeRGB...),
		"JPEG in CMYK":                          {cmykKind(markerBaseline), cmykKind(markerProgressive)},
		"PNG":                                   pngKinds(8),
		"PNG with 16 bits":                      pngKinds(16),
		"GIF":                                   {gifKind, gifKind},
		"lossy WebP of 5 MiB":                   {lossyKind()},
		"lossy WebP of 5 MiB with transparency": {lossyKind(webpChunk("ALPH", nil))},
		"lossless WebP":                         {losslessKind},
	} {
		row := "| " + picture + " |"
		for _, kind := range kinds {
			row += fmt.Sprintf(" %d |", kind.megapixelsMax(t))
		}
		wanted = append(wanted, row)
	}
	for _, text := range wanted {
		if !strings.Contains(string(page), text) {
			t.Errorf("the page lacks %s", text)
		}
	}
}
