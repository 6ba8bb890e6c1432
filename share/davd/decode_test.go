package davd

import (
	"bytes"
	"math"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"time"

	"dfs/tests/support/golden"
)

const sampleProperties = `<prop xmlns="DAV:" xmlns:x="urn:x"><x:a xml:lang="de" x:b="&quot;">1 &lt; <c xmlns="">2</c></x:a></prop>`

func encodedSample(t testing.TB) []byte {
	root, err := parseXML([]byte(sampleProperties), "prop")
	if err != nil {
		t.Fatal(err)
	}
	value, err := encodeProperties(root.elements())
	if err != nil {
		t.Fatal(err)
	}
	return value
}

func TestGoldenProperties(t *testing.T) { golden.Check(t, "properties-v1.hex", encodedSample(t)) }

// FuzzProperties checks that all accepted XML is written as XML with the same meaning.
func FuzzProperties(f *testing.F) {
	f.Add([]byte(sampleProperties))
	f.Add(encodedSample(f))
	f.Fuzz(func(t *testing.T, text []byte) {
		_, _ = decodeProperties(text)
		root, err := parseXML(text, "prop")
		if err != nil {
			return
		}
		again, err := parseXML(root.document(), "prop")
		if err != nil {
			t.Fatalf("%s: %v", root.document(), err)
		}
		if !bytes.Equal(again.document(), root.document()) {
			t.Fatalf("%s became %s", root.document(), again.document())
		}
	})
}

func TestRefusedXML(t *testing.T) {
	for _, inner := range []string{`<a>`, `<a:1 xmlns:a="x"/>`, `<a b="" b=""/>`, `<a:b xmlns:a=""/>`, `&outside;`, `<xml:a/>`,
		strings.Repeat("<a/>", xmlNamesMax), `<a xmlns="` + strings.Repeat("x", namespaceBytesMax+1) + `"/>`} {
		if _, err := parseXML([]byte("<prop>"+inner+"</prop>"), "prop"); err == nil {
			t.Errorf("accepted %.40s", inner)
		}
	}
}

func FuzzIf(f *testing.F) {
	f.Add(`</a (1)> (<token> ["tag"]) (Not <DAV:no-lock>) </b> ([W/"tag"])`)
	f.Fuzz(func(t *testing.T, header string) {
		lists, _ := parseIf(header)
		for _, list := range lists {
			if len(list.conditions) == 0 {
				t.Fatal("a list without conditions always holds")
			}
		}
	})
}

func TestParseTime(t *testing.T) {
	for text, want := range map[string]time.Time{"0": time.Unix(0, 0), "-1.5": time.UnixMilli(-1500),
		"1000000000.25": time.UnixMilli(1e12 + 250), "Sun, 09 Sep 2001 01:46:40 GMT": time.Unix(1e9, 0),
		"1000000000000": {}, "1e9": {}, "": {}} {
		if got, ok := parseTime(text); !got.Equal(want) || ok == want.IsZero() {
			t.Errorf("%q: %v, %v", text, got, ok)
		}
	}
}

// FuzzTime checks that an accepted number of seconds keeps its value.
func FuzzTime(f *testing.F) {
	f.Add("-1000000000.25")
	f.Add("Sun, 09 Sep 2001 01:46:40 GMT")
	f.Fuzz(func(t *testing.T, text string) {
		got, ok := parseTime(text)
		if want, err := strconv.ParseFloat(text, 64); ok && err == nil && math.Abs(float64(got.Unix())-want) > 1 {
			t.Errorf("%q is read as %v", text, got)
		}
	})
}

func TestParsePrefix(t *testing.T) {
	for text, want := range map[string]string{"": "", "/": "", "dav/": "/dav", "/my%20files": "/my files"} {
		if got, err := ParsePrefix(text); got != want || err != nil {
			t.Errorf("%q: %q, %v", text, got, err)
		}
	}
	for _, text := range []string{"https://box/dav", "/a/..", "/a?b", "/100%"} {
		if _, err := ParsePrefix(text); err == nil {
			t.Errorf("accepted %q", text)
		}
	}
}

func TestOnlyTrustedProxiesNameTheClient(t *testing.T) {
	opt := Options{TrustedProxies: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}}
	for _, c := range []struct{ peer, forwarded, want string }{
		{"192.0.2.1:1", "192.0.2.2", "192.0.2.1"},
		{"127.0.0.1:1", "192.0.2.9, 192.0.2.2, 127.0.0.2", "192.0.2.2"},
		{"127.0.0.1:1", "192.0.2.9, unknown", "127.0.0.1"},
		{"@", "2001:db8::1", "2001:db8::1"},
	} {
		r := &http.Request{RemoteAddr: c.peer, Header: http.Header{"X-Forwarded-For": {c.forwarded}}}
		if got := opt.clientOf(r).String(); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
