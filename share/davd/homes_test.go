package davd

import (
	"net/http"
	"strings"
	"testing"

	"dfs/internal/auth/account"
	"dfs/internal/client/accountrpc"
	"dfs/tests/support/accounttest"
)

func (h *household) testARefusalAtTheTopNamesTheFolders(t *testing.T) {
	anna := h.visit(t, "anna")
	accounttest.Write(t, anna.Files, "/anna/note")
	for line, isAtTop := range map[string]bool{
		"PUT /note": true, "MKCOL /Notes/": true, "LOCK /note": true, "PUT /ben/note": false, "GET /ben/?list": false,
	} {
		body := ""
		if strings.HasPrefix(line, "LOCK") {
			body = exclusive
		}
		reply := anna.send(http.StatusForbidden, line, body).Body.String()
		if strings.Contains(reply, "use /anna/ or /shared/") != isAtTop {
			t.Errorf("%s gives %q", line, reply)
		}
	}
	reply := anna.send(http.StatusForbidden, "COPY /anna/note", "", "Destination: /note").Body.String()
	if !strings.Contains(reply, "use /anna/") {
		t.Errorf("COPY gives %q", reply)
	}
	must(t, anna.Files.Unlink("/anna/note"))
}

const askForUse = `<propfind xmlns="DAV:"><prop><quota-used-bytes/></prop></propfind>`

// showsUse reports whether the properties of a folder include its use.
func (v visitor) showsUse(folder string) bool {
	v.Helper()
	reply := v.send(http.StatusMultiStatus, "PROPFIND "+folder, askForUse, "Depth: 0").Body.String()
	return strings.Contains(reply, "quota-used-bytes") && !strings.Contains(reply, "404")
}

func (h *household) testAQuotaIsPrivate(t *testing.T) {
	if anna := h.visit(t, "anna"); anna.showsUse("/ben/") {
		t.Error("anna sees how much ben stores")
	}
}

func (h *household) testAPasswordOutlastsOtherChanges(t *testing.T) {
	h.Add(t, "emma")
	emma := h.visit(t, "emma")
	change := func(c accountrpc.Change) {
		c.Name = "emma"
		_, err := h.Accounts.Change(t.Context(), c)
		must(t, err)
	}
	key := account.Key{Fingerprint: account.Fingerprint([]byte("another key"))}
	change(accountrpc.Change{AddKeys: []account.Key{key}})
	emma.send(http.StatusCreated, "PUT /emma/file", "text")
	if text := emma.send(http.StatusOK, "GET /emma/file", "").Body.String(); text != "text" {
		t.Errorf("the file has %q", text)
	}
	change(accountrpc.Change{RemoveKey: key.Fingerprint})
	if !emma.showsUse("/emma/") {
		t.Error("the repeated request has lost its body")
	}
	change(accountrpc.Change{Password: []byte("battery staple")})
	emma.send(http.StatusUnauthorized, "GET /emma/file", "")
}
