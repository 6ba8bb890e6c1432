package thumbnail

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"image"
	"image/gif"
	"image/png"
	"io"
	"math"

	"golang.org/x/image/webp"
)

const (
	// exifBytesMax is how much EXIF data is read. A JPEG segment holds no more.
	exifBytesMax = 64 << 10
	// previewPixelsMin is the shorter edge of a usable preview. The classic 160 by 120 pixels look blurred on a phone.
	previewPixelsMin = 240
	// shapeTolerance allows for rounding, but not for black bars or for the preview of a picture that was cropped since.
	shapeTolerance = 0.02
)

// picture is what a file's header says.
type picture struct {
	content       *io.SectionReader
	decode        func(io.Reader) (image.Image, error)
	width, height int64
	decodeBytes   int64 // what decode allocates for the pixels
	tableBytes    int64 // what decode may allocate besides, although ordinary pictures take much less
	exif          []byte
}

func (p picture) pixels() int64 { return p.width * p.height }

// canReplace reports whether a preview is as good as the whole picture.
func (p picture) canReplace(whole picture) bool {
	stretch := float64(p.width*whole.height) / float64(p.height*whole.width)
	hasSameShape := math.Abs(stretch-1) <= shapeTolerance
	return hasSameShape && min(p.width, p.height) >= previewPixelsMin && p.decodeBytes < min(whole.decodeBytes, decodeBytesMax)
}

// readHeader fails with a Refusal.
func readHeader(content *io.SectionReader) (p picture, err error) {
	in := bufio.NewReaderSize(content, int(min(content.Size(), headerReadBytes)))
	magic, _ := in.Peek(12) // a short file matches nothing
	switch {
	case bytes.HasPrefix(magic, []byte("\xff\xd8")):
		p, err = readJPEGHeader(in)
	case bytes.HasPrefix(magic, []byte("\x89PNG\r\n\x1a\n")):
		p, err = readPNGHeader(in)
	case bytes.HasPrefix(magic, []byte("GIF8")):
		p, err = readGIFHeader(in)
	case bytes.HasPrefix(magic, []byte("RIFF")) && bytes.HasSuffix(magic, []byte("WEBP")):
		p, err = readWebPHeader(in, content)
	default:
		return picture{}, errNoPicture
	}
	switch {
	case err == errAnimated:
		return picture{}, err
	case err != nil, p.width == 0, p.height == 0:
		return picture{}, errDamaged
	case max(p.width, p.height) > edgePixelsMax, p.pixels() > pixelsMax:
		return picture{}, errTooManyPixels
	}
	p.content = content
	return p, nil
}

// readGIFHeader counts one frame, because gif.Decode stops after the first. An interlaced frame is copied once.
func readGIFHeader(in io.Reader) (picture, error) {
	config, err := gif.DecodeConfig(in)
	p := picture{decode: gif.Decode, width: int64(config.Width), height: int64(config.Height)}
	p.decodeBytes = 2 * p.pixels()
	return p, err
}

type pngChunk struct {
	Length uint32
	Kind   [4]byte
}

func readPNGHeader(in *bufio.Reader) (picture, error) {
	var start struct {
		Magic                                            [8]byte
		Chunk                                            pngChunk
		Width, Height                                    uint32
		Depth, ColorType, Compression, Filter, Interlace uint8
		Checksum                                         uint32
	}
	if err := binary.Read(in, binary.BigEndian, &start); err != nil || string(start.Chunk.Kind[:]) != "IHDR" {
		return picture{}, errDamaged
	}
	const paletted = 3
	p := picture{decode: png.Decode, width: int64(start.Width), height: int64(start.Height)}
	switch {
	case start.ColorType == paletted:
		p.decodeBytes = p.pixels()
	case start.Depth == 16:
		p.decodeBytes = 8 * p.pixels()
	default: // a transparent colour makes even a grey picture take four channels
		p.decodeBytes = 4 * p.pixels()
	}
	if start.Interlace != 0 { // each pass has an image of its own
		p.decodeBytes *= 2
	}
	var err error
	p.exif, err = readPNGEXIF(in)
	return p, err
}

// readPNGEXIF looks only before the pixels, where the format puts that data.
func readPNGEXIF(in *bufio.Reader) ([]byte, error) {
	const checksumBytes = 4
	for {
		var chunk pngChunk
		if err := binary.Read(in, binary.BigEndian, &chunk); err != nil {
			return nil, err
		}
		switch string(chunk.Kind[:]) {
		case "IDAT":
			return nil, nil
		case "eXIf":
			return readEXIF(in, int64(chunk.Length))
		}
		if _, err := in.Discard(int(chunk.Length) + checksumBytes); err != nil {
			return nil, err
		}
	}
}

func readEXIF(in io.Reader, length int64) ([]byte, error) {
	data := make([]byte, min(length, exifBytesMax))
	_, err := io.ReadFull(in, data)
	return data, err
}

const (
	// webpChunksMax is more than a still picture has.
	webpChunksMax = 32
	// losslessPixelBytes covers the pixels, their packed form, and the images of the transforms.
	losslessPixelBytes = 7
	// A lossless picture may have a group of Huffman trees for each 16 pixels.
	huffmanGroupsMax  = 2600
	huffmanGroupBytes = 56 << 10
)

// readWebPHeader visits all chunks, because the EXIF data follows the pixels.
func readWebPHeader(in io.Reader, content *io.SectionReader) (p picture, _ error) {
	const firstChunk, chunkHeaderBytes = 12, 8
	var pixelBytes, dataBytes int64
	for at, count := int64(firstChunk), 0; at+chunkHeaderBytes <= content.Size(); count++ {
		var header [chunkHeaderBytes]byte
		if _, err := content.ReadAt(header[:], at); err != nil || count == webpChunksMax {
			return picture{}, errDamaged
		}
		at += chunkHeaderBytes
		length := int64(binary.LittleEndian.Uint32(header[4:]))
		switch string(header[:4]) {
		case "ANIM":
			return picture{}, errAnimated
		case "VP8 ":
			pixelBytes += 2
			dataBytes += length
		case "VP8L":
			pixelBytes += losslessPixelBytes
		case "ALPH": // a lossless picture, of which one channel is copied
			pixelBytes += losslessPixelBytes + 1
		case "EXIF":
			p.exif, _ = readEXIF(io.NewSectionReader(content, at, length), length) // the pixels may be whole
		}
		at += length + length%2
	}
	config, err := webp.DecodeConfig(in)
	p.decode = decodeWebP
	p.width, p.height = int64(config.Width), int64(config.Height)
	p.decodeBytes = pixelBytes*p.pixels() + dataBytes
	if pixelBytes >= losslessPixelBytes {
		p.tableBytes = min((p.width+3)/4*((p.height+3)/4), huffmanGroupsMax) * huffmanGroupBytes
	}
	return p, err
}
