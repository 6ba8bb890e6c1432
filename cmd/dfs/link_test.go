package main

import (
	"fmt"
	"strings"
	"testing"

	"dfs/internal/auth/publiclink"
	"dfs/internal/client/accountrpc"
	"dfs/internal/client/config"
	"dfs/tests/support/expect"
)

func TestAPrefixMustFitExactlyOneLink(t *testing.T) {
	links := []accountrpc.Link{{ID: "ab12"}, {ID: "ab34"}, {ID: "cd56"}}
	for prefixes, want := range map[string]string{
		"ab3 c": "ab34 cd56 <nil>",
		"c ab":  "the ids of 2 links begin with ab",
		"c 12":  "no link has the id 12",
	} {
		chosen, err := chooseLinks(links, strings.Fields(prefixes))
		var got strings.Builder
		for _, link := range chosen {
			got.WriteString(link.ID + " ")
		}
		if got := got.String() + fmt.Sprint(err); got != want {
			t.Errorf("%s gives %q, want %q", prefixes, got, want)
		}
	}
}

func TestALinksPathStaysInItsCell(t *testing.T) {
	link := accountrpc.Link{ID: publiclink.IDOf(""), Maker: "anna", Path: "/a\tb\n\x1b\xff", Ended: "it has expired"}
	expect.Match(t, `^e3b0c44298fc\tanna\t/a\\tb\\n\\x1b\\xff\t[^\t]+\tno\tit has expired$`, linkRow(link))
}

func TestLinkCommandsRepeatNoSecret(t *testing.T) {
	t.Setenv(config.Variable, config.None)
	_, address := startLeader(t)
	t.Setenv(clusterVariable, address)
	const secret = "SECRET234567"
	out := wantOutput(t, "link end https://box:8443/dav/.dfs/link/"+secret+"/a.jpg",
		"no link has the id "+publiclink.IDOf(secret)+", so nothing was ended")
	out += wantOutput(t, "link end "+secret, "ID number 1 is neither")
	out += wantOutput(t, "link end ab https://box:8443/link/"+secret, "ID number 2 is neither")
	if strings.Contains(out, secret) {
		t.Errorf("the secret is printed:\n%s", out)
	}
	wantOutput(t, "link end", "either ids or --all")
	wantOutput(t, "link end --all ab", "either ids or --all")
	wantOutput(t, "link end --all "+address, "ended all")
	wantOutput(t, "link off", "ended for good")
	wantOutput(t, "link ls", "links are off")
	wantOutput(t, "link on", "links are on")
	wantOutput(t, "link ls --json", `"off": false,\s+"links": \[\]`)
}
