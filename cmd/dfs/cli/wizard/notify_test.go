package wizard

import (
	"fmt"
	"strings"
	"testing"

	"dfs/admin"
)

func TestWebAddressOfNtfyIsNoWebhook(t *testing.T) {
	for url, isRefused := range map[string]bool{
		"https://ntfy.sh/SECRET":              true,
		"http://NTFY.example.org:81/SECRET/":  true,
		"ntfy://ntfy.sh/SECRET":               false,
		"https://ntfy.sh/SECRET?template=yes": false,
		"https://hooks.example.org/SECRET":    false,
	} {
		w := &wizard{machine: new(machine)}
		w.Notify = url
		err := w.chooseNotify(t.Context())
		text := fmt.Sprint(err)
		if (err != nil) != isRefused || strings.Contains(text, "ntfy://") != isRefused || strings.Contains(text, "SECRET") {
			t.Errorf("%s: %v", url, err)
		}
	}
}

func TestAHeartbeatAloneLeavesTheQuestionOpen(t *testing.T) {
	for kind, want := range map[string]string{"heartbeat": None, "mail": ""} {
		w := &wizard{machine: &machine{cluster: &cluster{notified: []admin.NotifyTarget{{Kind: kind}}}}}
		if err := w.chooseNotify(t.Context()); err != nil || w.Notify != want {
			t.Errorf("beside a target of the kind %s, the answer is %q: %v", kind, w.Notify, err)
		}
	}
}
