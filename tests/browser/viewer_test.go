package browser

import (
	"encoding/binary"
	"image"
	"image/color"
	"image/png"
	"strings"
	"testing"

	"dfs/tests/support/chromium"
)

func picture(t *testing.T, width int) string {
	img := image.NewRGBA(image.Rect(0, 0, width, 800))
	for y := range 800 {
		for x := range width {
			img.SetRGBA(x, y, color.RGBA{R: uint8(60 + y/5), G: uint8(110 + y/16), B: uint8(200 - y/6), A: 255})
		}
	}
	var encoded strings.Builder
	must(t, png.Encode(&encoded, img))
	return encoded.String()
}

// silence is one second in the format WAV.
func silence(t *testing.T) string {
	const rate = 8000
	var wav strings.Builder
	for _, field := range []any{[]byte("RIFF"), uint32(36 + rate), []byte("WAVEfmt "), uint32(16), uint16(1), uint16(1),
		uint32(rate), uint32(rate), uint16(1), uint16(8), []byte("data"), uint32(rate), make([]byte, rate)} {
		must(t, binary.Write(&wav, binary.LittleEndian, field))
	}
	return wav.String()
}

// recordVideo yields the bytes of a video that is 320 pixels wide.
const recordVideo = `new Promise((resolve) => {
	const canvas = Object.assign(document.createElement("canvas"), { width: 320, height: 180 });
	const recorder = new MediaRecorder(canvas.captureStream(), { mimeType: "video/webm;codecs=vp8" });
	const painter = setInterval(() => canvas.getContext("2d").fillRect(0, 0, 320, 180), 20);
	const parts = [];
	recorder.ondataavailable = ({ data }) => parts.push(data) === 3 && recorder.stop();
	recorder.onstop = async () => {
		clearInterval(painter);
		resolve([...new Uint8Array(await new Blob(parts).arrayBuffer())]);
	};
	recorder.start(50);
})`

func testViewer(u user) {
	t := u.T
	u.visit("/anna")
	for name, content := range map[string]string{"1 sky.png": picture(t, 1200), "2 song.wav": silence(t),
		"3 film.webm": string(chromium.Evaluate[[]byte](u.Browser, recordVideo)), "4 broken.jpg": "not a picture", "5 empty.txt": "",
		"6 long.txt": strings.Repeat("Milk, eggs and crème fraîche\n", 20000) + "the end", "7 form.pdf": "%PDF"} {
		u.write(t, "anna/view/"+name, content)
	}
	u.visit("/anna/view")
	u.press("1 sky.png")
	u.await(`document.querySelector("dialog img").naturalWidth === 1200`)
	u.inspect("picture")
	u.press("Next")
	u.await(`document.querySelector("dialog audio").duration === 1`)
	u.inspect("audio")
	u.Type(chromium.Right)
	u.await(`document.querySelector("dialog video").videoWidth === 320`)
	u.inspect("video")
	u.Type(chromium.Right)
	u.Await(dialog, "cannot show this file")
	u.Type(chromium.Right)
	u.Await(dialog, "This file is empty")
	u.Type(chromium.Right)
	u.Await(dialog, "6 of 6", "Only the first 256 KiB", "crème fraîche")
	if strings.Contains(u.Text(dialog), "the end") {
		t.Error("the long text is not cut")
	}
	u.inspect("text")
	downloads := u.SaveDownloads()
	u.press("Close", "7 form.pdf")
	equal(t, string(u.downloaded(downloads, "7 form.pdf")), "%PDF")

	u.Choose(local(t, "1 sky.png", picture(t, 600)))
	u.press("Replace")
	u.uploaded("Uploaded 1 file")
	u.in("/anna/view")
	u.press("1 sky.png")
	u.await(`document.querySelector("dialog img").naturalWidth === 600`)
}

// testHostileContent opens files whose scripts would leave a mark in the origin's storage.
func testHostileContent(u user) {
	const script = `localStorage.setItem("ran", "yes")`
	u.write(u.T, "anna/content/a.html", "<script>"+script+"</script>")
	u.write(u.T, "anna/content/b.svg",
		`<svg xmlns="http://www.w3.org/2000/svg" width="40" height="40"><script>`+script+`</script></svg>`)
	u.write(u.T, "anna/content/c.js", script)
	u.visit("/anna/content")
	u.press("a.html")
	u.Await(dialog, "<script>"+script)
	u.press("Next")
	u.await(`document.querySelector("dialog img").naturalWidth === 40`)
	for _, name := range []string{"a.html", "b.svg"} {
		downloads := u.SaveDownloads()
		u.Open(u.url + "/anna/content/" + name)
		u.downloaded(downloads, name)
	}
	u.checkErrors()

	const addScript = `new Promise((resolve) => {
		const policy = trustedTypes.createPolicy("test", { createScriptURL: (url) => url });
		const script = Object.assign(document.createElement("script"), { src: policy.createScriptURL("c.js") });
		script.onload = script.onerror = (event) => resolve(event.type);
		document.body.append(script);
	})`
	equal(u.T, chromium.Evaluate[string](u.Browser, addScript), "error")
	u.Errors() // discards the policy's report
	equal(u.T, chromium.Evaluate[int](u.Browser, "localStorage.length"), 0)
}
