package accounts

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"dfs/internal/auth/account"
	"dfs/internal/client/accountrpc"
	"dfs/internal/client/config"
	"dfs/internal/client/fileconn"
	"dfs/internal/wire/accountpb"
	"dfs/internal/wire/filepb"
	"dfs/posixclient"
	"dfs/tests/harness"
	"dfs/tests/support/testcluster"
)

const wrongRole, wrongTicket = "does not allow", "the login has ended"

// certificate uses a configuration directory without a share around it.
type certificate struct {
	target *config.Target
	*accountrpc.Client
}

func openCertificate(t *testing.T, dir string) certificate {
	t.Helper()
	target, err := config.Resolve(dir, nil)
	must(t, err)
	client, err := accountrpc.Dial(target)
	must(t, err)
	t.Cleanup(client.Close)
	return certificate{target, client}
}

func (c certificate) logIn(ctx context.Context, u harness.User) (*accountpb.Login, error) {
	return c.LogIn(ctx, &accountpb.LogInRequest{Name: []byte(u.Name), Password: []byte(u.Password)})
}

func (s *site) ticket(t *testing.T, c certificate, u harness.User) string {
	t.Helper()
	login, err := c.logIn(t.Context(), u)
	must(t, err)
	s.secret(login.GetTicket()[strings.LastIndex(login.GetTicket(), "/")+1:])
	return login.GetTicket()
}

// files claims root's ids.
func (c certificate) files(t *testing.T, ticket string) *posixclient.Client {
	opt := fileconn.Unrestricted()
	opt.Ticket = cmp.Or(ticket, fileconn.NoTicket)
	target := &config.Target{Addrs: c.target.Addrs, Dial: c.target.Dial}
	files, err := posixclient.Options{}.Dial(t.Context(), target, opt)
	must(t, err)
	t.Cleanup(func() { _ = files.Close() })
	return files
}

// connect returns a function that sends single calls to one node, without a retry.
func (c certificate) connect(t *testing.T, ticket string) func(method string) error {
	conn, err := grpc.NewClient("passthrough:///"+c.target.Addrs[0], grpc.WithContextDialer(c.target.Dial),
		grpc.WithTransportCredentials(insecure.NewCredentials())) // TLS lies below gRPC
	must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	ctx := t.Context()
	if ticket != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, accountpb.TicketKey, ticket)
	}
	return func(method string) error { return conn.Invoke(ctx, method, &filepb.Empty{}, &filepb.Empty{}) }
}

// getsNoFile tries every call of the file service.
func (c certificate) getsNoFile(t *testing.T, ticket, want string) {
	t.Helper()
	call, service := c.connect(t, ticket), filepb.File_file_proto.Services().ByName("Files")
	for i := range service.Methods().Len() {
		method := fmt.Sprintf("/%s/%s", service.FullName(), service.Methods().Get(i).Name())
		if err := call(method); !strings.Contains(fmt.Sprint(err), want) {
			t.Fatalf("%s with the ticket %q: %v", method, ticket, err)
		}
	}
}

func (s *site) testCertificate(t *testing.T) {
	u := s.add(t, "ticketed")
	s.write(t, s.anna, "/anna/diary", "private")
	second := s.Share(t)
	own, other := openCertificate(t, s.share.Config), openCertificate(t, second.Config)
	ticket := s.ticket(t, own, u)

	files := own.files(t, ticket)
	must(t, files.WriteFile("/ticketed/file", []byte("text"), 0o600))
	equal(t, permissions(t, s.homes.Path("ticketed/file")), fmt.Sprintf("%d:%[1]d 600", u.UID))
	_, readErr := files.ReadFile("/anna/diary")
	for _, err := range []error{readErr, files.Chown("/ticketed/file", 0, 0), files.Mkdir("/../beside", 0o700)} {
		if !os.IsPermission(err) {
			t.Errorf("a ticket has more than its account's rights: %v", err)
		}
	}

	parts, annas := strings.Split(ticket, "/"), strings.Split(s.ticket(t, own, s.anna), "/")
	own.getsNoFile(t, "", wrongRole)
	for _, wrong := range []string{"anna", annas[0] + "/" + annas[1] + "/", annas[0] + "/" + annas[1] + "/" + parts[2],
		parts[0] + "/1/" + parts[2], s.ticket(t, other, u)} {
		own.getsNoFile(t, wrong, wrongTicket)
	}
	call := own.connect(t, ticket)
	must(t, call(filepb.Files_StatFS_FullMethodName))
	s.Pipe(t, u.Password, "user", "passwd", u.Name, "--password-stdin")
	s.WaitApplied()
	own.getsNoFile(t, ticket, wrongTicket)
	has(t, fmt.Sprint(call(filepb.Files_StatFS_FullMethodName)), wrongTicket)

	t.Run("administration", func(t *testing.T) { s.testNoAdministration(t, own) })
	t.Run("other roles", func(t *testing.T) { s.testOtherRoles(t, s.ticket(t, own, u)) })
	t.Run("revoked", func(t *testing.T) { s.testRevokedShare(t, second) })
}

// testRevokedShare: a ticket ends with its share's certificate, on an open connection too.
func (s *site) testRevokedShare(t *testing.T, share *harness.Share) {
	c := openCertificate(t, share.Config)
	call := c.connect(t, s.ticket(t, c, s.anna))
	must(t, call(filepb.Files_StatFS_FullMethodName))
	s.Do(t, "cert", "revoke", c.target.Credentials.Identity().Name)
	harness.Eventually(t, endWait, "the end of the connection", func() bool {
		return strings.Contains(fmt.Sprint(call(filepb.Files_StatFS_FullMethodName)), "revoked")
	})
	s.dav(t, s.anna).want(t, 200, "GET /anna/diary", "")
}

func (s *site) testNoAdministration(t *testing.T, share certificate) {
	before := s.Do(t, "user", "ls", "--json")
	ctx, password := t.Context(), []byte("chosen by the share")
	_, listErr := share.List(ctx)
	_, _, addErr := share.Add(ctx, accountrpc.Addition{Name: "intruder", Password: password})
	_, changeErr := share.Change(ctx, accountrpc.Change{Name: "anna", Password: password})
	_, ownErr := share.ChangeOwnPassword(ctx, "anna", "", string(password))
	has(t, fmt.Sprint(ownErr), "wrong name, password or key")
	for _, err := range []error{listErr, addErr, changeErr, share.Remove(ctx, "anna")} {
		has(t, fmt.Sprint(err), wrongRole)
	}
	for _, command := range []string{"ls /", "snapshot create stolen", "quota ls", "backup -", "token create --role admin"} {
		s.refused(t, "the certificate of share", "", append(strings.Fields(command), "--config", s.share.Config)...)
	}
	equal(t, s.Do(t, "user", "ls", "--json"), before)
}

// testOtherRoles: only a share may try passwords, or use a ticket.
func (s *site) testOtherRoles(t *testing.T, ticket string) {
	for _, role := range []string{"client --uid 1000 --gid 1000", "monitor"} {
		dir := s.Login(t, strings.Fields(role)[0], strings.Fields("--role "+role)...)
		c := openCertificate(t, dir)
		_, err := c.logIn(t.Context(), s.anna)
		has(t, fmt.Sprint(err), wrongRole)
		c.getsNoFile(t, ticket, wrongRole)
		s.refused(t, "cannot serve accounts", "", "serve", "accounts", "--config", dir, "--state", dir,
			"--sftp-listen", "127.0.0.1:0", "--webdav-listen", "127.0.0.1:0")
	}
}

// TestPlainCluster runs on hosts of its own, where an address beyond loopback reaches nobody else.
func TestPlainCluster(t *testing.T) {
	t.Parallel()
	t.Run("loopback", func(t *testing.T) {
		s := &site{Cluster: testcluster.Start(t, testcluster.Options{Nodes: 1, Plain: true, NoPool: true})}
		anna, ben := s.add(t, "anna"), s.add(t, "ben")
		s.share = s.Share(t)
		s.dav(t, anna).want(t, 201, "PUT /anna/file", "text")
		trustsFirstCertificate := s.dav(t, ben)
		s.share.Process().Stop()
		s.share.Start(t)
		trustsFirstCertificate.want(t, 403, "GET /anna/file", "")
	})
	t.Run("network", func(t *testing.T) {
		c := harness.Start(t, harness.Options{Nodes: 1, Network: harness.NewNetwork(t, 1)})
		for _, args := range [][]string{{"user", "ls"}, {"user", "rm", "anna"}, {"serve", "accounts", "--state", c.Dir},
			{"serve", "accounts", "--state", c.Dir, "--sftp-listen", "127.0.0.1:0", "--webdav-listen", "127.0.0.1:0"}} {
			_, err := c.Try(args...)
			has(t, fmt.Sprint(err), account.ErrPlain().Error())
		}
		_, err := c.Try("serve", "accounts", "--no-tls", "--state", c.Dir)
		has(t, fmt.Sprint(err), "--no-tls is for a reverse proxy on this machine")
	})
}
