package salvage

import (
	"bytes"
	"unicode/utf8"
)

// signatures has the marks of common large files. The first that fits counts.
var signatures = []struct {
	offset          int
	mark, extension string
}{
	{0, "\xff\xd8\xff", ".jpg"}, {0, "\x89PNG\r\n\x1a\n", ".png"}, {0, "GIF8", ".gif"}, {8, "WEBP", ".webp"},
	{0, "II*\x00\x10\x00\x00\x00CR", ".cr2"}, {0, "II*\x00", ".tif"}, {0, "MM\x00*", ".tif"}, {0, "8BPS", ".psd"},
	{0, "FUJIFILMCCD-RAW", ".raf"}, {4, "ftypcrx ", ".cr3"}, {4, "ftyphei", ".heic"}, {4, "ftypmif1", ".heic"},
	{4, "ftypavif", ".avif"},

	{4, "ftypqt", ".mov"}, {4, "ftypM4A", ".m4a"}, {4, "ftyp", ".mp4"}, {0, "\x1a\x45\xdf\xa3", ".mkv"},
	{8, "AVI ", ".avi"}, {0, "\x00\x00\x01\xba", ".mpg"},

	{0, "ID3", ".mp3"}, {0, "\xff\xfb", ".mp3"}, {0, "fLaC", ".flac"}, {0, "OggS", ".ogg"}, {8, "WAVE", ".wav"},

	{0, "%PDF-", ".pdf"}, {30, "mimetypeapplication/epub", ".epub"}, {0, "\xd0\xcf\x11\xe0", ".doc"},
	{30, "mimetypeapplication/vnd.oasis.opendocument.text", ".odt"},
	{30, "mimetypeapplication/vnd.oasis.opendocument.spreadsheet", ".ods"},

	{0, "PK\x03\x04", ".zip"}, {0, "\x1f\x8b\x08", ".gz"}, {0, "\xfd7zXZ\x00", ".xz"}, {0, "\x28\xb5\x2f\xfd", ".zst"},
	{0, "BZh", ".bz2"}, {0, "7z\xbc\xaf\x27\x1c", ".7z"}, {0, "Rar!\x1a\x07", ".rar"}, {257, "ustar", ".tar"},

	{0, "SQLite format 3\x00", ".sqlite"}, {0, "QFI\xfb", ".qcow2"}, {0, "\x7fELF", ".elf"},
}

// extensionOf guesses a file's type from its first block.
func extensionOf(block []byte) string {
	for _, s := range signatures {
		if len(block) > s.offset && bytes.HasPrefix(block[s.offset:], []byte(s.mark)) {
			return s.extension
		}
	}
	if isText(block) {
		return ".txt"
	}
	return ".bin"
}

// isText allows for a character that the end of the block has cut.
func isText(block []byte) bool {
	isBinary := func(r rune) bool { return r == utf8.RuneError || r < ' ' && r != '\n' && r != '\r' && r != '\t' }
	i := bytes.IndexFunc(block, isBinary)
	return len(block) > 0 && (i < 0 || !utf8.FullRune(block[i:]))
}
