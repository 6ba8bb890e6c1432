package browser

import (
	"fmt"
	"image"
	"image/color"
	"image/jpeg"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"dfs/tests/support/chromium"
)

// palettes have the colours of the sky's top, the horizon and the nearest hill.
var palettes = [][3]color.RGBA{
	{{R: 58, G: 48, B: 120}, {R: 255, G: 170, B: 110}, {R: 44, G: 24, B: 66}},
	{{R: 50, G: 130, B: 220}, {R: 205, G: 235, B: 250}, {R: 30, G: 100, B: 55}},
	{{R: 240, G: 130, B: 90}, {R: 255, G: 225, B: 150}, {R: 150, G: 62, B: 36}},
	{{R: 10, G: 20, B: 60}, {R: 80, G: 150, B: 175}, {R: 6, G: 20, B: 40}},
	{{R: 70, G: 175, B: 215}, {R: 250, G: 240, B: 210}, {R: 6, G: 100, B: 135}},
	{{R: 140, G: 130, B: 210}, {R: 255, G: 205, B: 210}, {R: 66, G: 62, B: 125}},
	{{R: 110, G: 170, B: 190}, {R: 245, G: 235, B: 170}, {R: 80, G: 105, B: 30}},
}

func blend(a, b color.RGBA, share float64) color.RGBA {
	mix := func(a, b uint8) uint8 { return uint8(float64(a) + (float64(b)-float64(a))*min(max(share, 0), 1)) }
	return color.RGBA{R: mix(a.R, b.R), G: mix(a.G, b.G), B: mix(a.B, b.B), A: 255}
}

// landscape returns a JPEG of hills under a sun, which differs for each seed.
func landscape(t *testing.T, seed int) string {
	const width, height, hills = 320, 240, 4
	random := rand.New(rand.NewPCG(uint64(seed), 1))
	palette := palettes[random.IntN(len(palettes))]
	sunX, sunY, phase := 80+160*random.Float64(), 45+55*random.Float64(), 100*random.Float64()
	img := image.NewRGBA(image.Rect(0, 0, width, height))
	for x := range width {
		for y := range height {
			sky := blend(palette[0], palette[1], float64(y)/140)
			sun := 17 - math.Hypot(float64(x)-sunX, float64(y)-sunY)
			img.SetRGBA(x, y, blend(sky, color.RGBA{R: 255, G: 250, B: 225}, max(sun, 0.4+sun/120)))
		}
		for hill := range hills {
			along := float64(x)/float64(35+10*hill) + phase*float64(hill+1)
			ridge := float64(125+27*hill) + 14*math.Sin(along) + 5*math.Sin(2.7*along)
			shade := blend(palette[1], palette[2], float64(hill+1)/hills)
			for y := int(ridge); y < height; y++ {
				img.SetRGBA(x, y, blend(img.RGBAAt(x, y), shade, float64(y+1)-ridge))
			}
		}
	}
	var encoded strings.Builder
	must(t, jpeg.Encode(&encoded, img, &jpeg.Options{Quality: 90}))
	return encoded.String()
}

func photoName(i int) string { return fmt.Sprintf("IMG_%04d.jpg", i) }

const (
	holiday      = "anna/Mountains"
	holidayFiles = 60
	// requestedThumbnails yields the names, in the order of their requests.
	requestedThumbnails = `performance.getEntriesByType("resource").map(({ name }) => /([^/]*)\?thumbnail/.exec(name)?.[1])
		.filter(Boolean)`
)

func (u user) awaitThumbnail(name string) {
	u.T.Helper()
	u.await(control(name) + `?.querySelector("img")?.naturalWidth > 0`)
}

func (u user) scrolled() int { return chromium.Evaluate[int](u.Browser, "Math.round(scrollY)") }

func testGrid(u user) {
	t := u.T
	defer u.forgetChoices()
	u.write(t, holiday+"/Best of/", "")
	for i := range holidayFiles {
		u.write(t, holiday+"/"+photoName(i), landscape(t, i))
	}
	u.write(t, holiday+"/IMG_0059 damaged.jpg", "not a picture")
	u.onPhone()
	u.visit("/" + holiday)
	u.awaitThumbnail(photoName(13))
	if top := chromium.Evaluate[float64](u.Browser, `document.querySelector("#entries").getBoundingClientRect().top`); top > 200 {
		t.Errorf("on a phone, the photos begin %.0f pixels from the top", top)
	}
	for _, name := range chromium.Evaluate[[]string](u.Browser, requestedThumbnails) {
		if name > photoName(22) {
			t.Errorf("%s is far from the screen, but its thumbnail was requested", name)
		}
	}
	u.inspect("grid")
	u.scrollTo(photoName(59))
	u.await(`scrollTo(0, document.body.scrollHeight) ?? ` + requestedThumbnails + `.some((name) => name.includes("damaged"))`)
	u.awaitThumbnail(photoName(59))
	if !u.is(control("IMG_0059 damaged.jpg") + `.querySelector(".is-picture")`) {
		t.Error("the damaged picture has no icon")
	}

	u.visit("/" + holiday)
	u.tap("More")
	u.inspect("more")
	u.tap("Show as list")
	u.Navigate("refresh")
	u.Await("#entries", "KiB")
	if stored := u.stored(); strings.Contains(stored, "Mountains") {
		t.Errorf("the browser remembers a folder's name for its next user: %s", stored)
	}
}

// testLeftGrid uses the photos of testGrid. A page that is left gives up its thumbnails, and gets them if it returns.
func testLeftGrid(u user) {
	u.onPhone()
	u.visit("/" + holiday)
	u.awaitThumbnail(photoName(1))
	// The page is hidden just after its next request for a thumbnail.
	const leave = `new Promise((resolve) => {
		const Original = Image;
		window.Image = function () {
			const image = new Original();
			window.Image = Original;
			queueMicrotask(() => {
				dispatchEvent(new Event("pagehide"));
				resolve(image.src);
			});
			return image;
		};
		scrollTo(0, document.body.scrollHeight);
	})`
	equal(u.T, chromium.Evaluate[string](u.Browser, leave), "")
	u.await(`dispatchEvent(new Event("pageshow"))`)
	u.await(`[...document.querySelectorAll(".tile:not(:has(img))")].every((tile) => {
		const isDamaged = tile.closest("li").textContent.includes("damaged");
		return isDamaged || tile.getBoundingClientRect().bottom < 0;
	})`)
}

// testTouch uses the photos of testGrid.
func testTouch(u user) {
	t := u.T
	u.onPhone()
	u.visit("/" + holiday)
	first := control(photoName(1))
	const arrives = `.querySelector(".tile").replaceChildren(new Image())` // a thumbnail, while the finger rests
	u.awaitThumbnail(photoName(1))
	u.Hold(first, first+arrives+" ?? "+first+`.closest("li").matches(".selected")`)
	u.Await("#selection", "1 selected", "Hold another one")
	u.hold(photoName(31))
	u.tap(photoName(31))
	u.Await("#selection", "30 selected")
	u.inspect("touch-selection")
	u.tap("Delete", "Delete")
	u.Await("#notice", "Deleted 30 files")
	u.Await("#count", "31 files")
	u.inspect("undo")
	u.tap("Undo")
	u.Await("#count", "61 files")
	u.holds(t, holiday+"/"+photoName(30), landscape(t, 30))

	u.selectRange(photoName(3), photoName(2))
	u.tap("Move", "Best of", "Move here")
	u.Await("#count", "59 files")
	u.lists(t, holiday+"/Best of", photoName(2), photoName(3))
}

// testViewerByTouch uses the photos of testGrid.
func testViewerByTouch(u user) {
	t := u.T
	u.onPhone()
	u.visit("/anna")
	u.tap("Mountains")
	u.in("/" + holiday)
	u.scrollTo(photoName(40))
	u.tap(photoName(40))
	u.Await(dialog, photoName(40))
	position := u.scrolled()
	for _, step := range []float64{1, 1, -1} {
		u.swipeViewer(step)
	}
	u.Await(dialog+" h2", photoName(41))
	u.tap("Delete")
	u.Await(dialog+" h2", photoName(42))
	u.Await(dialog, "Deleted “"+photoName(41))
	u.tap("Undo")
	u.Await(dialog+" h2", photoName(41))
	u.holds(t, holiday+"/"+photoName(41), landscape(t, 41))
	u.Navigate("back")
	u.in("/" + holiday)
	equal(t, u.scrolled(), position)

	u.Navigate("forward")
	u.Await(dialog+" h2", photoName(41))
	u.tap("Delete")
	u.Await(dialog+" h2", photoName(42))
	u.inspect("viewer-undo")
	u.tap("Close")
	u.in("/" + holiday)
	u.tap("Undo") // the notice has outlasted the viewer
	u.Await("#notice", "Restored")
	u.tap(photoName(43))
	position = u.scrolled()
	u.tap("Close")
	u.in("/" + holiday)
	equal(t, u.scrolled(), position)
	u.Navigate("back")
	u.in("/anna")
}
