package household

import (
	"context"
	"crypto/x509"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"dfs/admin"
	"dfs/host/setup"
	"dfs/internal/auth/pki"
	"dfs/internal/auth/token"
	"dfs/internal/base/errors"
	"dfs/internal/client/accountrpc"
	"dfs/internal/client/config"
)

// Authority is what can get the share a login. At most one field is set. With none, the share must have a login.
type Authority struct {
	Admin *config.Target // with credentials of the role admin
	Token *token.Token   // of the role share
}

// stagingDir holds a new login until the service gets it.
func stagingDir() string { return strings.TrimSuffix(Service.SettingsFile(), ".conf") + ".login" }

// admits reports whether l belongs to the authority's cluster.
func (a Authority) admits(l *login) bool {
	switch {
	case a.Admin != nil:
		return a.Admin.Credentials.Identity().Cluster == l.identity().Cluster
	case a.Token != nil:
		isTokens := func(ca *x509.Certificate) bool { return pki.FingerprintOf(ca) == a.Token.CA }
		return slices.ContainsFunc(l.Credentials.Material().CAs, isTokens)
	}
	return true
}

// renewLogin returns a login in stagingDir, or nil if the service can keep the one that it has.
func (a Authority) renewLogin(ctx context.Context, serving bool) (*login, error) {
	current, _ := loadLogin(Service.StateDir()) // a damaged login is replaced like a missing one
	if current != nil && current.identity().Role != pki.RoleShare {
		return nil, errors.New(errors.KindExist, "%s holds a login of the role %s, and nothing was changed: move it away",
			Service.StateDir(), current.identity().Role)
	}
	if err := a.activateAccounts(ctx); err != nil {
		return nil, err
	}
	problem := errors.New(errors.KindNotExist, "this machine is no node of a cluster with TLS, and has no admin login")
	if current != nil {
		problem = current.check(ctx, leaderWait)
	}
	switch {
	case problem == nil && a.admits(current):
		return nil, os.RemoveAll(stagingDir())
	case problem == nil && serving:
		return nil, errors.New(errors.KindForeign, "the share serves another cluster: run dfs share disable first")
	}
	fresh, err := a.stageLogin(ctx, problem)
	if err == nil && current != nil {
		_ = current.revoke(ctx, a.Admin) // only tidies the list, since the nodes refuse that key or it is overwritten
	}
	return fresh, err
}

func (a Authority) activateAccounts(ctx context.Context) error {
	if a.Admin == nil {
		return nil
	}
	accounts, err := accountrpc.Dial(a.Admin)
	if err != nil {
		return err
	}
	defer accounts.Close()
	return accounts.Activate(ctx)
}

// stageLogin makes a login in stagingDir, or takes that of an interrupted call. problem is why the share needs it.
func (a Authority) stageLogin(ctx context.Context, problem error) (*login, error) {
	if staged, err := loadLogin(stagingDir()); err == nil && a.admits(staged) && staged.check(ctx, leaderWait) == nil {
		return staged, nil
	}
	if a.Admin == nil && a.Token == nil {
		return nil, explainMissingLogin(problem)
	}
	if err := makePublicDir(filepath.Dir(stagingDir())); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(stagingDir(), 0o700); err != nil {
		return nil, err
	}
	if a.Token != nil {
		return logIn(ctx, *a.Token)
	}
	return a.enrolAsAdmin(ctx)
}

func explainMissingLogin(problem error) error {
	const advice = "run dfs token create --role share on a node, and then here: dfs share enable -"
	switch kind := errors.KindOf(problem); kind {
	case errors.KindNotExist:
		return errors.New(kind, "%w\n%s\na plain cluster needs TLS first (see: dfs secure --help)", problem, advice)
	case errors.KindForeign:
		return errors.New(kind, "the cluster refuses the share's login: %w\n%s", problem, advice)
	}
	return problem
}

// enrolAsAdmin stores the token before its use. The cluster recognises a repeated enrolment only with the same token.
func (a Authority) enrolAsAdmin(ctx context.Context) (*login, error) {
	file := filepath.Join(stagingDir(), "token")
	earlier, _ := os.ReadFile(file) // missing unless a call was interrupted
	if t, err := token.Parse(string(earlier)); err == nil {
		if staged, err := logIn(ctx, t); err == nil && a.admits(staged) && staged.check(ctx, leaderWait) == nil {
			return staged, nil
		}
	}
	client, err := dialAdmin(ctx, a.Admin)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	line, err := client.CreateToken(ctx, admin.TokenOptions{Role: string(pki.RoleShare)})
	if err != nil {
		return nil, err
	}
	t, err := token.Parse(line)
	if err != nil {
		return nil, err
	}
	if err := pki.WriteSecret(file, []byte(line)); err != nil {
		return nil, err
	}
	return logIn(ctx, t)
}

func logIn(ctx context.Context, t token.Token) (*login, error) {
	if _, err := setup.Login(ctx, t, stagingDir(), localNode(), true); err != nil {
		return nil, err
	}
	return loadLogin(stagingDir())
}

// localNode returns the id of the node on this machine, or "". A share of that name is revoked with the node.
func localNode() string {
	if c, err := config.Find(""); err == nil && c != nil && c.IsNode() {
		return c.ServerValue("id")
	}
	return ""
}
