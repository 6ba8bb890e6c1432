package thumbnail

import (
	"image"
	"io"
	"math"

	"golang.org/x/image/webp"
)

// decodeWebP corrects the colours of a lossy picture. Its samples have the range of video (BT.601), but package webp
// returns them as an image.YCbCr, which has the full range of JPEG. White would be shown as 235, and black as 16.
func decodeWebP(content io.Reader) (image.Image, error) {
	decoded, err := webp.Decode(content)
	if err != nil {
		return nil, err
	}
	switch lossy := decoded.(type) {
	case *image.YCbCr:
		expandVideoRange(lossy)
	case *image.NYCbCrA:
		expandVideoRange(&lossy.YCbCr)
	}
	return decoded, nil
}

func expandVideoRange(lossy *image.YCbCr) {
	const lowest, lumaHighest, chromaHighest = 16, 235, 240
	stretchSamples(lossy.Y, lowest, lumaHighest)
	stretchSamples(lossy.Cb, lowest, chromaHighest)
	stretchSamples(lossy.Cr, lowest, chromaHighest)
}

// stretchSamples maps lowest to 0 and highest to 255, in place.
func stretchSamples(samples []uint8, lowest, highest float64) {
	var stretched [256]uint8
	for sample := range stretched {
		fraction := (float64(sample) - lowest) / (highest - lowest)
		stretched[sample] = uint8(math.Round(255 * min(max(fraction, 0), 1)))
	}
	for i, sample := range samples {
		samples[i] = stretched[sample]
	}
}
