package feature

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"dfs/blockstore"
)

const root = "../../.."

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, path))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// minor returns the N of release 0.N.
func minor(t *testing.T, release string) int {
	t.Helper()
	n, err := strconv.Atoi(strings.TrimPrefix(release, "0."))
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func TestEachFeatureHasOneRowInTheOrderOfTheReleases(t *testing.T) {
	var listed blockstore.Features
	for i, row := range table {
		if row.Feature != 1<<i || row.Purpose == "" || i > 0 && minor(t, row.ShutsOut) < minor(t, table[i-1].ShutsOut) {
			t.Errorf("row %d is %+v", i, row)
		}
		listed |= row.Feature
	}
	if listed != blockstore.AnnouncedFeatures() {
		t.Errorf("the table lacks %v", blockstore.AnnouncedFeatures()&^listed)
	}
}

func TestOnlyOneBoxImpliesAFeature(t *testing.T) {
	for _, row := range table {
		var want blockstore.Features
		if row.Feature == blockstore.FeatureOneBox {
			want = blockstore.FeatureRevival
		}
		if row.Implies != want {
			t.Errorf("%v implies %v, want %v", row.Feature, row.Implies, want)
		}
		if row.Implies != 0 && minor(t, Of(row.Implies).ShutsOut) > minor(t, row.ShutsOut) {
			t.Errorf("%v shuts out more releases than %v, which implies it", row.Implies, row.Feature)
		}
	}
}

func TestASetShutsOutWhatItsNewestFeatureDoes(t *testing.T) {
	for set, want := range map[blockstore.Features]string{
		0:                            "no release",
		blockstore.SupportedFeatures: "releases up to 0.1",
		blockstore.FeaturePool | blockstore.FeatureParity: "releases up to 0.3",
	} {
		if got := ShutOut(set); got != want {
			t.Errorf("%v shuts out %s, want %s", set, got, want)
		}
	}
	if !Of(blockstore.FeatureParity | blockstore.FeatureAccounts).OnStorageNodes {
		t.Error("a later feature hides that parity needs the storage nodes")
	}
}

func TestTheTableAgreesWithTheReleases(t *testing.T) {
	// These are the sums of the constants of the type Features in each release's package blockstore.
	for release, supported := range map[string]blockstore.Features{
		"0.1": 0, "0.2": 0x3, "0.3": 0xf, "0.4": 0x3f, "0.5": 0x7f, "0.6": 0x7f, "0.7": 0x1ff, "0.8": 0x1ff,
	} {
		for _, row := range table {
			has := supported&row.Feature != 0
			if isShutOut := minor(t, release) <= minor(t, row.ShutsOut); has == isShutOut {
				t.Errorf("release %s has %v: %v; the table shuts out %s", release, row.Feature, has, ShutOut(row.Feature))
			}
		}
	}
}

func TestTheReferenceListsTheTable(t *testing.T) {
	page := read(t, "docs/reference/compatibility.md")
	for _, row := range table {
		storage := map[bool]string{true: "yes", false: "no"}[row.OnStorageNodes]
		line := fmt.Sprintf("(?m)^\\| `%v` \\|.*\\| %s \\| %s \\|$", row.Feature, regexp.QuoteMeta(row.ShutsOut), storage)
		if !regexp.MustCompile(line).MatchString(page) {
			t.Errorf("the page has no line that matches %s", line)
		}
	}
}

// Prose says "shuts out releases up to 0.N", after the feature's name or flag in the same paragraph.
func TestTheDocsShutOutWhatTheTableDoes(t *testing.T) {
	claim := regexp.MustCompile(`shuts? out[^.|]*0\.\d+`)
	name := regexp.MustCompile("(?:`|--)(" + strings.Join(blockstore.AnnouncedFeatures().Names(), "|") + ")`")
	byName := map[string]string{}
	for _, row := range table {
		byName[row.Feature.String()] = ShutOut(row.Feature)
	}
	claims := 0
	for _, pattern := range []string{"README.md", "docs/*/*.md", "docs/*/*/*.md"} {
		pages, err := filepath.Glob(filepath.Join(root, pattern))
		if err != nil {
			t.Fatal(err)
		}
		for _, page := range pages {
			for paragraph := range strings.SplitSeq(read(t, strings.TrimPrefix(page, root)), "\n\n") {
				text := strings.Join(strings.Fields(paragraph), " ")
				for _, at := range claim.FindAllStringIndex(text, -1) {
					claims++
					names := name.FindAllStringSubmatch(text[:at[0]], -1)
					if len(names) == 0 || !strings.HasSuffix(text[:at[1]], byName[names[len(names)-1][1]]) {
						t.Errorf("%s: %q does not fit the last feature before it, of %q", page, text[at[0]:at[1]], names)
					}
				}
			}
		}
	}
	if claims == 0 {
		t.Error("no page says which releases a feature shuts out")
	}
}
