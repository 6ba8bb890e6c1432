package notify

import (
	"context"
	"errors"
	"fmt"
	"mime"
	"os/exec"
	"strings"
	"time"
)

// MailRoot gives m to the system's sendmail. On a system without one, it does nothing.
func MailRoot(ctx context.Context, m Message) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	sendmail := exec.CommandContext(ctx, "sendmail", "-i", "root")
	sendmail.Stdin = strings.NewReader("To: root\nSubject: " + mime.QEncoding.Encode("UTF-8", m.Title) +
		"\nAuto-Submitted: auto-generated\nMIME-Version: 1.0\nContent-Type: text/plain; charset=UTF-8\n" +
		"Content-Transfer-Encoding: 8bit\n\n" + m.Text)
	sendmail.WaitDelay = time.Second // a child that delivers in the background may keep the output open
	out, err := sendmail.CombinedOutput()
	if err == nil || errors.Is(err, exec.ErrNotFound) || errors.Is(err, exec.ErrWaitDelay) {
		return nil
	}
	return fmt.Errorf("sendmail: %w: %s", err, out)
}
