package thumbnail

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"image"
	"image/jpeg"
	"io"
)

// The markers of JPEG segments.
const (
	markerBaseline     = 0xc0
	markerExtended     = 0xc1
	markerProgressive  = 0xc2
	markerFirstRestart = 0xd0
	markerLastRestart  = 0xd7
	markerEnd          = 0xd9
	markerScan         = 0xda
	markerEXIF         = 0xe1
	markerAdobe        = 0xee
)

// endsScan reports whether the byte after 0xff is a marker that cannot occur within a scan.
func endsScan(marker byte) bool {
	isRestart := marker >= markerFirstRestart && marker <= markerLastRestart
	return marker != 0 && marker != 0xff && !isRestart
}

// jpegSegments splits a header exactly as image/jpeg does. Otherwise a file could show each a different size.
type jpegSegments struct {
	in     *bufio.Reader
	offset int64
	data   []byte // of the last segment
}

func (s *jpegSegments) next() (marker byte, err error) {
	for previous := byte(0); ; previous = marker {
		if marker, err = s.in.ReadByte(); err != nil {
			return 0, err
		}
		s.offset++
		if previous == 0xff && endsScan(marker) {
			break
		}
	}
	var length uint16 // includes itself
	if err := binary.Read(s.in, binary.BigEndian, &length); err != nil || length < 2 || marker == markerEnd {
		return 0, errDamaged
	}
	s.offset += int64(length)
	s.data = make([]byte, length-2)
	_, err = io.ReadFull(s.in, s.data)
	return marker, err
}

func readJPEGHeader(in *bufio.Reader) (p picture, _ error) {
	const magicBytes = 2
	if _, err := in.Discard(magicBytes); err != nil {
		return picture{}, err
	}
	segments := jpegSegments{in: in, offset: magicBytes}
	var frame []byte
	var isProgressive, mayBeRGB bool
	for {
		marker, err := segments.next()
		if err != nil {
			return picture{}, err
		}
		switch data := segments.data; marker {
		case markerBaseline, markerExtended, markerProgressive: // the decoder refuses a second frame
			frame = data
			isProgressive = marker == markerProgressive
		case markerEXIF:
			if p.exif == nil && bytes.HasPrefix(data, exifPrefix) {
				p.exif = data
			}
		case markerAdobe:
			const transformAt = 11
			mayBeRGB = mayBeRGB || len(data) > transformAt && data[transformAt] == 0
		case markerScan:
			p.decode = jpegDecoder(segments.offset, !isProgressive && hasAllComponents(data, frame))
			err := p.measureJPEG(frame, isProgressive, mayBeRGB)
			return p, err
		}
	}
}

// hasAllComponents compares the counts in the headers of a scan and of its frame.
func hasAllComponents(scan, frame []byte) bool {
	const frameCountAt = 5
	return len(scan) > 0 && len(frame) > frameCountAt && scan[0] == frame[frameCountAt]
}

// jpegDecoder supplies the end marker, which image/jpeg requires and some panoramas lack. A file that is cut within a
// scan still fails.
func jpegDecoder(headerBytes int64, hasOneScan bool) func(io.Reader) (image.Image, error) {
	return func(content io.Reader) (image.Image, error) {
		scans := &jpegScans{content: content, hasOneScan: hasOneScan}
		return jpeg.Decode(io.MultiReader(io.LimitReader(content, headerBytes), scans, bytes.NewReader([]byte{0xff, markerEnd})))
	}
}

// measureJPEG reads a frame header: the precision, the height, the width, a count, and three bytes for each component.
func (p *picture) measureJPEG(frame []byte, isProgressive, mayBeRGB bool) error {
	const componentsAt, componentBytes = 6, 3
	if len(frame) < componentsAt+componentBytes {
		return errDamaged
	}
	p.height = int64(binary.BigEndian.Uint16(frame[1:]))
	p.width = int64(binary.BigEndian.Uint16(frame[3:]))
	var names []byte
	var unitWidth, unitHeight, unitSamples int64 // of a minimum coded unit, whose size the first component gives
	for rest := frame[componentsAt:]; len(rest) >= componentBytes; rest = rest[componentBytes:] {
		across, down := 8*int64(rest[1]>>4), 8*int64(rest[1]&0xf)
		if names == nil {
			unitWidth, unitHeight = across, down
		}
		names = append(names, rest[0])
		unitSamples += across * down
	}
	if unitWidth == 0 || unitHeight == 0 {
		return errDamaged
	}
	samples := (p.width/unitWidth + 1) * (p.height/unitHeight + 1) * unitSamples
	p.decodeBytes = samples
	if isProgressive { // each coefficient is kept until the last scan
		p.decodeBytes += 4 * samples
	}
	if isConverted := mayBeRGB || string(names) == "RGB" || len(names) == 4; isConverted {
		p.decodeBytes += 4 * p.pixels()
	}
	return nil
}

// jpegScans reads what follows the header. It ends with the 0xff of the first marker that the decoder must not see:
//
//   - An Adobe segment could declare the picture RGB, and the decoder would then allocate a copy that the header did not
//     announce.
//   - After a picture's only scan, a phone may append other data without an end marker, such as a panorama's video.
type jpegScans struct {
	content    io.Reader
	hasOneScan bool
	last       byte
	hasEnded   bool
}

func (s *jpegScans) Read(p []byte) (int, error) {
	if s.hasEnded {
		return 0, io.EOF
	}
	n, err := s.content.Read(p)
	for at, next := range p[:n] {
		if s.last == 0xff && s.endsAt(next) {
			s.hasEnded = true
			return at, io.EOF
		}
		s.last = next
	}
	return n, err
}

func (s *jpegScans) endsAt(marker byte) bool {
	return marker == markerAdobe || s.hasOneScan && endsScan(marker)
}
