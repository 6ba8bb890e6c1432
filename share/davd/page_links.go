package davd

import (
	"net/http"
	"net/url"
	"strconv"

	"dfs/internal/auth/publiclink"
	"dfs/internal/base/errors"
	"dfs/internal/wire/accountpb"
	"dfs/share"
)

// defaultLinkDays is for a request that names no expiry.
const defaultLinkDays = 7

// pageLinks makes, lists and ends the public links of an account. visitors.go serves them.
type pageLinks struct {
	*exchange
	accounts *share.Accounts
}

// sentLink is a link as the page gets it. Its times are in seconds.
type sentLink struct {
	ID          string `json:"id"`
	Href        string `json:"href"` // of the item in the share
	IsFolder    bool   `json:"isFolder"`
	Maker       string `json:"maker"`
	Made        int64  `json:"made"`
	Expires     int64  `json:"expires"`
	HasPassword bool   `json:"hasPassword"`
	Ended       string `json:"ended"`
	MayEnd      bool   `json:"mayEnd"`
}

func (p pageLinks) sent(l *accountpb.PublicLink) sentLink {
	return sentLink{ID: l.GetId(), Href: hrefBelow(p.prefix, string(l.GetPath()), l.GetIsFolder()),
		IsFolder: l.GetIsFolder(), Maker: l.GetMaker(), Made: l.GetMadeSeconds(), Expires: l.GetExpiresSeconds(),
		HasPassword: l.GetHasPassword(), Ended: l.GetEnded(), MayEnd: l.GetMayEnd()}
}

// explainLink passes on what the leader has refused, and why.
func explainLink(err error) error {
	switch errors.KindOf(err) {
	case errors.KindInvalid:
		return refusal{http.StatusBadRequest, err.Error()}
	case errors.KindAccess, errors.KindNotSupported, errors.KindTooManyLinks, errors.KindReadOnly:
		return refusal{http.StatusForbidden, err.Error()}
	case errors.KindBusy:
		return refusal{http.StatusConflict, "no link can be made now: " + err.Error()}
	case errors.KindNotExist, errors.KindNotDir:
		return refusal{http.StatusNotFound, err.Error()}
	case errors.KindNoSpace:
		return refusal{http.StatusInsufficientStorage, "the server is too full to record a link"}
	case errors.KindPermission:
		return errNoLogin
	}
	return err
}

// make points the link at the target of a symbolic link, which is what the page shows.
func (p pageLinks) make() error {
	posted, err := p.readContent(formBytesMax, "the form is too long")
	if err != nil {
		return err
	}
	form, err := url.ParseQuery(string(posted))
	days := int64(defaultLinkDays)
	if err == nil && form.Has("days") {
		days, err = strconv.ParseInt(form.Get("days"), 10, 64)
	}
	if err != nil {
		return refusal{http.StatusBadRequest, "the form is not valid, or its days are no whole number"}
	}
	name, err := share.RealPath(p.Files, p.path)
	if err != nil {
		return err
	}
	link, secret, err := p.accounts.MakeLink(p.http.Context(), p.user, name, days, form.Get("password"))
	if err != nil {
		return explainLink(err)
	}
	href := hrefBelow(p.prefix+publiclink.Dir+secret, "/"+string(link.GetName()), link.GetIsFolder())
	return p.sendJSON(struct {
		Href string   `json:"href"`
		Link sentLink `json:"link"`
	}{href, p.sent(link)})
}

func (p pageLinks) listOwn() error { return p.list(accountpb.ListLinksRequest_SCOPE_OWN) }

func (p pageLinks) listAround() error { return p.list(accountpb.ListLinksRequest_SCOPE_AROUND) }

func (p pageLinks) list(scope accountpb.ListLinksRequest_Scope) error {
	name, err := share.RealPath(p.Files, p.path)
	if err != nil {
		return err
	}
	list, err := p.accounts.Links(p.http.Context(), p.user, scope, name)
	if err != nil {
		return p.unlessAborted(explainLink(err))
	}
	links := []sentLink{}
	for _, link := range list.GetLinks() {
		links = append(links, p.sent(link))
	}
	return p.sendJSON(struct {
		IsOff bool       `json:"isOff"`
		Links []sentLink `json:"links"`
	}{list.GetIsOff(), links})
}

func (p pageLinks) end() error {
	id := p.http.URL.Query().Get("endlink")
	if !publiclink.IsID(id) {
		return refusal{http.StatusBadRequest, "this is not the id of a link"}
	}
	if err := p.accounts.EndLink(p.http.Context(), p.user, id); err != nil {
		return explainLink(err)
	}
	return p.sendStatus(http.StatusNoContent, nil)
}
