package notify

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"dfs/internal/base/escape"
)

const (
	discordBytesMax = 1980 // Discord refuses more than 2,000 characters
	replyBytesMax   = 64

	gotifyNormal = 5
	gotifyHigh   = 8
)

// webhookBody is a Message with the fields in which common services look for its text.
type webhookBody struct {
	Message
	GotifyText      string          `json:"message"`
	GotifyPriority  int             `json:"priority,omitempty"`
	DiscordText     string          `json:"content"`
	DiscordMentions allowedMentions `json:"allowed_mentions"`
}

// allowedMentions with an empty list keeps a name such as @everyone from alerting anybody.
type allowedMentions struct {
	Parse [0]string `json:"parse"`
}

func (t *Target) webhookBody(m Message) webhookBody {
	body := webhookBody{Message: m, GotifyText: m.Text, DiscordText: codeBlock(m.Title + "\n\n" + m.Text)}
	if strings.HasSuffix(t.url.Path, "/message") { // another service may expect another type of priority
		body.GotifyPriority = gotifyNormal
		if m.isUrgent() {
			body.GotifyPriority = gotifyHigh
		}
	}
	return body
}

// codeBlock keeps Discord from reading names and commands as Markdown.
func codeBlock(text string) string {
	text = strings.ReplaceAll(text, "``", "`\\x60")
	return "```\n" + escape.Shorten(text, discordBytesMax) + "\n```"
}

// checkReply fails unless the server has accepted the request. It quotes nothing, because error pages repeat the URL.
func checkReply(reply *http.Response) error {
	if reply.StatusCode/100 != 2 {
		return fmt.Errorf("the server replied with %d %s", reply.StatusCode, http.StatusText(reply.StatusCode))
	}
	// Healthchecks.io replies with 200 even to a ping that it ignores.
	body, _ := io.ReadAll(io.LimitReader(reply.Body, replyBytesMax)) // without a body, the status decides
	says := func(text string) bool { return reply.Status == "200 "+text || string(bytes.TrimSpace(body)) == text }
	switch {
	case says("OK (not found)"):
		return errors.New(`the server replied "not found": it knows no check with this URL`)
	case says("OK (rate limited)"):
		return errors.New(`the server replied "rate limited": add the URL again with a longer --after`)
	}
	return nil
}
