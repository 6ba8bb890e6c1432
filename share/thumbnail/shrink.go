package thumbnail

import (
	"bytes"
	"image"
	"image/color"
	"image/jpeg"
	"image/png"
)

const (
	// samplesMax is how many samples, across and down, make one pixel. So a large picture costs no more than one of a
	// megapixel.
	samplesMax  = 4
	jpegQuality = 80
)

// shrink returns the square in a picture's middle, scaled down and turned. It averages premultiplied colours, so the
// colour of a transparent pixel does not show.
func shrink(decoded image.Image, turned orientation) *image.RGBA {
	from := decoded.(image.RGBA64Image) // as all of package image are
	bounds := from.Bounds()
	edge := min(bounds.Dx(), bounds.Dy())
	corner := bounds.Min.Add(image.Pt(bounds.Dx()-edge, bounds.Dy()-edge).Div(2))
	side := min(edge, sidePixels)
	samples := min((edge+side-1)/side, samplesMax)
	offsets := make([]int, side*samples)
	for i := range offsets {
		offsets[i] = (2*i + 1) * edge / (2 * len(offsets))
	}
	small := image.NewRGBA(image.Rect(0, 0, side, side))
	for y := range side {
		for x := range side {
			shownX, shownY := turned.place(x, y, side-1)
			small.SetRGBA(shownX, shownY, average(from, corner, offsets[x*samples:][:samples], offsets[y*samples:][:samples]))
		}
	}
	return small
}

func average(from image.RGBA64Image, corner image.Point, columns, rows []int) color.RGBA {
	var r, g, b, a uint32
	for _, y := range rows {
		for _, x := range columns {
			sample := from.RGBA64At(corner.X+x, corner.Y+y)
			r += uint32(sample.R)
			g += uint32(sample.G)
			b += uint32(sample.B)
			a += uint32(sample.A)
		}
	}
	divisor := uint32(len(columns)*len(rows)) << 8
	return color.RGBA{R: uint8(r / divisor), G: uint8(g / divisor), B: uint8(b / divisor), A: uint8(a / divisor)}
}

// encode keeps transparency, because the page has a light and a dark background.
func encode(small *image.RGBA) (Image, error) {
	var out bytes.Buffer
	if small.Opaque() {
		err := jpeg.Encode(&out, small, &jpeg.Options{Quality: jpegQuality})
		return Image{ContentType: "image/jpeg", Data: bytes.Clone(out.Bytes())}, err
	}
	err := png.Encode(&out, small)
	return Image{ContentType: "image/png", Data: bytes.Clone(out.Bytes())}, err
}
