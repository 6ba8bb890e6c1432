package davd

import (
	"errors"
	"net/http"
	"net/url"
	"slices"
	"syscall"
)

// serveAcrossChanges is serve for a login that a change of its account may just have ended:
//
//  1. dfs user key add voids the account's ticket.
//  2. A request with the unchanged password gets the old login, because the share has not learned of that yet.
//  3. The node refuses the first file call.
//
// The request then logs in again and starts over, unless it has begun a change or a reply.
func (q *request) serveAcrossChanges() error {
	defer close(q.content.ended)
	err := q.serve()
	if err == nil || !q.hasLostLogin(err) || len(q.changes) > 0 || q.out.started {
		return err
	}
	user, err := q.identify(q.http)
	if err != nil {
		return err
	}
	q.user = user
	q.Files = user.Files
	return q.serve()
}

// hasLostLogin asks the leader only after EPERM, which a void ticket gives. File permissions mostly give EACCES.
func (q *request) hasLostLogin(err error) bool {
	if q.user.IsAccount() && errors.Is(err, syscall.EPERM) {
		return q.Accounts.HasEnded(q.user)
	}
	return q.user.WhileLoggedIn().Err() != nil
}

// explainTop names the writable folders to an app that was given the share's root as its address.
func (q *request) explainTop(err error) error {
	if slices.Contains(readMethods, q.http.Method) || !q.user.IsRefusedAtTop(q.changedPath(), err) {
		return err
	}
	return refusal{http.StatusForbidden, q.user.TopAdvice(q.Prefix)}
}

// changedPath returns the destination of a COPY or a MOVE, and else the request's path.
func (q *request) changedPath() string {
	changed := q.sentPath
	if destination, _ := url.Parse(q.http.Header.Get("Destination")); destination != nil && destination.Path != "" {
		changed, _ = q.pathOf(destination)
	}
	return changed
}
