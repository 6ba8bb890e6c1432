package page

import (
	"io/fs"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestPolicyAllowsOnlyTheInlineCode(t *testing.T) {
	reply := httptest.NewRecorder()
	Serve(reply, http.StatusUnauthorized, `/a b/"><script>&{{script}}`)
	body, policy := reply.Body.String(), reply.Header().Get("Content-Security-Policy")
	if reply.Code != http.StatusUnauthorized {
		t.Errorf("the status is %d", reply.Code)
	}
	if want := `data-prefix="/a%20b/%22%3E%3Cscript%3E&amp;%7B%7Bscript%7D%7D"`; !strings.Contains(body, want) {
		t.Errorf("the page lacks %s", want)
	}
	wanted := []string{"default-src 'none'", "frame-ancestors 'none'", "base-uri 'none'"}
	for _, tag := range []string{"script", "style"} {
		elements := regexp.MustCompile(`(?s)<`+tag+`[^>]*>(.*?)</`+tag).FindAllStringSubmatch(body, -1)
		if len(elements) != 1 {
			t.Fatalf("the page has %d elements %s", len(elements), tag)
		}
		wanted = append(wanted, tag+"-src "+hashSource(elements[0][1]))
	}
	for _, directive := range wanted {
		if !slices.Contains(strings.Split(policy, "; "), directive) {
			t.Errorf("the policy lacks %s: %s", directive, policy)
		}
	}
}

func TestModulesFollowTheirImports(t *testing.T) {
	embedded, err := fs.Glob(files, "*.js")
	if err != nil || !slices.Equal(embedded, slices.Sorted(slices.Values(modules))) {
		t.Fatalf("the modules are %v, but the files %v: %v", modules, embedded, err)
	}
	imports := regexp.MustCompile(`(?m)^import .* from "\./(.*)";$`)
	for i, name := range modules {
		for _, match := range imports.FindAllStringSubmatch(read(name), -1) {
			if !slices.Contains(modules[:i], match[1]) {
				t.Errorf("%s imports %s, which does not come before it", name, match[1])
			}
		}
	}
}
