package main

import (
	"bytes"
	"encoding/binary"
	"image"
	"image/jpeg"
	"math/rand/v2"
	"slices"
	"sort"
)

// photoShape describes a JPEG file. Its pixels and its bytes both decide how long a decoder takes.
type photoShape struct{ width, height, bytes int }

var (
	photoOf12Megapixels = photoShape{width: 4032, height: 3024, bytes: 3 << 20}
	photoOf50Megapixels = photoShape{width: 8160, height: 6144, bytes: 12 << 20}
	// embeddedPreview is large enough for the share. Many cameras embed only 160 by 120 pixels, which it ignores.
	embeddedPreview = photoShape{width: 512, height: 384, bytes: 40 << 10}
)

func (s photoShape) megapixels() int { return s.width * s.height / 1e6 }

// syntheticPhoto is a gradient with as much grain as gives the wanted size.
func syntheticPhoto(shape photoShape) ([]byte, error) {
	const grainMax, trialRows = 1024, 64
	grain := sort.Search(grainMax, func(grain int) bool {
		trial, err := grainyJPEG(shape.width, trialRows, grain)
		return err != nil || len(trial)*shape.height/trialRows >= shape.bytes
	})
	return grainyJPEG(shape.width, shape.height, grain)
}

// grainyJPEG takes the grain in sixteenths of a level of brightness.
func grainyJPEG(width, height, grain int) ([]byte, error) {
	random := rand.New(rand.NewPCG(1, 1))
	photo := image.NewYCbCr(image.Rect(0, 0, width, height), image.YCbCrSubsampleRatio420)
	for i := range photo.Y {
		photo.Y[i] = uint8(40 + 140*(i%width)/width + random.IntN(grain+1)/16)
	}
	for i := range photo.Cb {
		photo.Cb[i] = uint8(90 + 70*(i%photo.CStride)/photo.CStride)
		photo.Cr[i] = 255 - photo.Cb[i]
	}
	var out bytes.Buffer
	err := jpeg.Encode(&out, photo, &jpeg.Options{Quality: 92})
	return out.Bytes(), err
}

// withPreview adds an EXIF segment: an empty directory, and one with the preview's offset and length.
func withPreview(photo []byte) ([]byte, error) {
	preview, err := syntheticPhoto(embeddedPreview)
	if err != nil {
		return nil, err
	}
	exif := []byte("Exif\x00\x00MM\x00*\x00\x00\x00\x08" + "\x00\x00\x00\x00\x00\x0e" + "\x00\x02" +
		"\x02\x01\x00\x04\x00\x00\x00\x01\x00\x00\x00\x2c" + "\x02\x02\x00\x04\x00\x00\x00\x01")
	exif = binary.BigEndian.AppendUint32(exif, uint32(len(preview)))
	exif = slices.Concat(exif, make([]byte, 4), preview)
	marker := binary.BigEndian.AppendUint16([]byte{0xff, 0xe1}, uint16(len(exif)+2))
	return slices.Concat(photo[:2], marker, exif, photo[2:]), nil
}
