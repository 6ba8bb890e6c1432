package davd

import "testing"

func TestGoldenFormerPlace(t *testing.T) {
	place := formerPlace{snapshot: "2026-03-01T100000Z", folder: 42, nameHash: hashOfName("abc")}
	if got, want := place.String(), "2026-03-01T100000Z 42 ba7816bf\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
