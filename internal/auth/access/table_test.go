package access

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"dfs/internal/auth/pki"
	"dfs/internal/wire/accountpb"
	"dfs/internal/wire/lockpb"
	"dfs/internal/wire/poolpb"
)

func TestAShareMayOnlyCheckLoginsAndUseLinks(t *testing.T) {
	share := pki.Identity{Role: pki.RoleShare}
	var allowed []string
	for method := range table {
		if Check(share, method) == nil {
			allowed = append(allowed, shortName(method))
		}
	}
	slices.Sort(allowed)
	want := []string{"Accounts.ChangeOwnPassword", "Accounts.FindEnded", "Accounts.LogIn", "Cluster.Info", "Enrolment.Renew",
		"History.Confirm", "PublicLinks.Carry", "PublicLinks.End", "PublicLinks.List", "PublicLinks.Make", "PublicLinks.Open",
		"PublicLinks.ReportRollback"}
	if !slices.Equal(allowed, want) {
		t.Errorf("a share may call %q", allowed)
	}
}

func TestNoPasswordIsLogged(t *testing.T) {
	const password = "correct-horse"
	var log strings.Builder
	e := &enforcer{log: slog.New(slog.NewTextHandler(&log, nil))}
	ca, err := pki.NewCA()
	if err != nil {
		t.Fatal(err)
	}
	ctx := WithCaller(t.Context(), pki.Peer{Role: pki.RoleAdmin, Certificate: ca.Certificate()})
	for method, request := range map[string]any{
		accountpb.Accounts_Add_FullMethodName:               &accountpb.AddRequest{Password: []byte(password)},
		accountpb.Accounts_Change_FullMethodName:            &accountpb.ChangeRequest{Password: []byte(password)},
		accountpb.Accounts_LogIn_FullMethodName:             &accountpb.LogInRequest{Password: []byte(password)},
		accountpb.Accounts_ChangeOwnPassword_FullMethodName: &accountpb.OwnPasswordRequest{NewPassword: []byte(password)},
	} {
		serve := func(context.Context, any) (any, error) { return "served", nil }
		if _, err := e.unary(ctx, request, &grpc.UnaryServerInfo{FullMethod: method}, serve); err != nil {
			t.Error(err)
		}
	}
	if text := log.String(); strings.Contains(text, password) || !strings.Contains(text, "Accounts.Add") {
		t.Errorf("the log:\n%s", text)
	}
}

func TestOnlyNodesHandleDiskKeys(t *testing.T) {
	for _, method := range poolpb.DiskKeys_ServiceDesc.Methods {
		name := "/" + poolpb.DiskKeys_ServiceDesc.ServiceName + "/" + method.MethodName
		for _, role := range append([]pki.Role{pki.RoleNode}, everyone.roles...) {
			hasDisks := role == pki.RoleNode || role == pki.RoleStorage
			if err := Check(pki.Identity{Role: role}, name); (err == nil) != hasDisks {
				t.Errorf("%s by the role %s: %v", name, role, err)
			}
		}
		if !table[name].secret {
			t.Errorf("the request of %s may be logged", name)
		}
	}
}

func TestFeedIsForRolesThatReadAllFiles(t *testing.T) {
	for _, method := range []string{
		lockpb.Feed_Subscribe_FullMethodName, lockpb.Feed_Resolve_FullMethodName, lockpb.Feed_Locate_FullMethodName,
	} {
		for _, role := range everyone.roles {
			readsAll := role == pki.RoleAdmin || role == pki.RoleMount
			if err := Check(pki.Identity{Role: role}, method); (err == nil) != readsAll {
				t.Errorf("%s by the role %s: %v", method, role, err)
			}
		}
	}
}
