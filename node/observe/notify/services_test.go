package notify

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"dfs/admin"
	"dfs/tests/support/expect"
)

func TestIgnoredHeartbeatFails(t *testing.T) {
	for reply, want := range map[string]string{
		"200 OK\r\n\r\nOK":                  "<nil>",
		"201 Created\r\n\r\nCreated":        "<nil>",
		"200 OK\r\n\r\nOK (not found)":      "knows no check",
		"200 OK (not found)\r\n\r\n":        "knows no check",
		"200 OK\r\n\r\nOK (rate limited)\n": "--after",
	} {
		url := "http://" + serveHTTPReply(t, "HTTP/1.1 "+reply)
		target := expect.Value(Parse(Settings{URL: url, After: DefaultAfter, Heartbeat: true}))
		if got := fmt.Sprint(target.Send(t.Context(), Message{})); !strings.Contains(got, want) {
			t.Errorf("after %q: got %s, want %s", reply, got, want)
		}
	}
}

// chatFields are the fields that Gotify and Discord read.
type chatFields struct {
	Title, Message, Content string
	Priority                *int
	Mentions                json.RawMessage `json:"allowed_mentions"`
}

func post(t *testing.T, path string, m Message) (got chatFields) {
	t.Helper()
	bodies := make(chan []byte, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		bodies <- expect.Value(io.ReadAll(r.Body))
		w.WriteHeader(http.StatusNoContent)
	}))
	defer server.Close()
	if err := targetAt(server.URL+path).Send(t.Context(), m); err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(<-bodies, &got); err != nil {
		t.Fatal(err)
	}
	return got
}

func TestGotify(t *testing.T) {
	for priority, m := range map[int]Message{8: oddMessage(), 5: Compose(Test, "a", new(admin.Status), time.Now())} {
		got := post(t, "/gotify/message?token=t", m)
		if got.Message != m.Text || got.Title != m.Title || got.Priority == nil || *got.Priority != priority {
			t.Errorf("got %.100v, want the text with priority %d", got, priority)
		}
	}
	if got := post(t, "/hooks/t", oddMessage()); got.Priority != nil {
		t.Error("another service gets Gotify's priority")
	}
}

func TestDiscord(t *testing.T) {
	for _, name := range []string{"``` @everyone [a](b) `````", strings.Repeat("😀", 3000), strings.Repeat("`", 3000)} {
		status := &admin.Status{Verdict: admin.Degraded, Cause: "a fault", Next: "dfs fsck",
			Warnings: []admin.Warning{{Cause: name}}}
		got := post(t, "/api/webhooks/1/t", Compose(Problem, "a", status, time.Now()))
		if length := len(utf16.Encode([]rune(got.Content))); length > 2000 || !strings.Contains(got.Content, "dfs fsck") {
			t.Errorf("the content has %d characters: %.100s", length, got.Content)
		}
		if parts := strings.Split(got.Content, "```"); len(parts) != 3 || parts[0]+parts[2] != "" {
			t.Errorf("the content is not one code block: %.200s", got.Content)
		}
		if string(got.Mentions) != `{"parse":[]}` {
			t.Errorf("the allowed mentions are %q", got.Mentions)
		}
	}
}
