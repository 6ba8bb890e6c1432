package admin

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestAdviceAfterChangeOfAddress(t *testing.T) {
	for name, change := range map[string]func(reports){
		"follower":                 func(r reports) { delete(r, "c:1") },
		"leader":                   func(r reports) { delete(r, "a:1") },
		"asked at its new address": func(r reports) { r["c:1"].Leader = ""; r["c:2"] = r["c:1"]; delete(r, "c:1") },
	} {
		synctest.Test(t, func(t *testing.T) {
			f := &fakeCluster{reports: healthyReports("a", "b", "c")}
			change(f.reports)
			client := f.dial(t)
			if s, err := client.Status(t.Context()); err != nil || !strings.Contains(s.Next, "dfs node move") {
				t.Errorf("%s: %+v, %v", name, s, err)
			}
			if _, err := client.MoveNodes(t.Context(), nil); err == nil {
				t.Errorf("%s: a move succeeds although no node advertises a new address", name)
			}
		})
	}
}

func TestAdviceFitsTheKindOfCluster(t *testing.T) {
	for _, c := range []struct {
		expires      time.Time
		want, banned string
	}{{want: "dfs server", banned: "dfs join"}, {expires: time.Now(), want: "dfs join", banned: "dfs server"}} {
		synctest.Test(t, func(t *testing.T) {
			oneSilent := healthyReports("a", "b", "c")
			delete(oneSilent, "c:1")
			for _, r := range []reports{oneSilent, healthyReports("a", "b")} {
				r["a:1"].CertificateExpires = c.expires
				client := (&fakeCluster{reports: r}).dial(t)
				s, err := client.Status(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				all := []string{
					fmt.Sprint(client.AddNode(t.Context(), "d", "d:1", nil)),
					fmt.Sprint(client.AddNode(t.Context(), "d", "b:1", nil)),
					fmt.Sprint(client.ReplaceNode(t.Context(), "b", "b", "b:1", nil)),
				}
				if s.Verdict != Healthy {
					all = append(all, s.Next)
				}
				for _, advice := range all {
					if !strings.Contains(advice, c.want) || strings.Contains(advice, c.banned) {
						t.Errorf("want only %s: %s", c.want, advice)
					}
				}
			}
		})
	}
}

func TestSummaryHasTheCauseAndThenOneStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeCluster{reports: healthyReports("a", "b", "c")}
		delete(f.reports, "c:1")
		s, err := f.dial(t).Status(t.Context())
		const want = "degraded: node c does not answer; one more failure stops the file system. " +
			"Next: start node c (if it is lost, see dfs help recover)"
		if err != nil || s.Summary() != want {
			t.Fatalf("%+v, %v", s, err)
		}
		if s.Next = "a better step"; !strings.HasSuffix(s.Summary(), s.Next) {
			t.Errorf("with another step: %s", s.Summary())
		}
	})
}
