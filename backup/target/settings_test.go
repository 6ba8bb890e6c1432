package target

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"./s3://x": "|||./s3://x", "s3://bucket": "s3||bucket|", "S3://bucket//a/b/": "s3||bucket|a/b",
		"sftp://me@Host/a%20b/": "sftp|me|host:22|/a b", "sftp://me@[::1]:23/~/x": "sftp|me|[::1]:23|x",
		"sftp://me@host:/~": "sftp|me|host:22|.",
	} {
		if a, err := Parse(text); err != nil || fmt.Sprintf("%s|%s|%s|%s", a.Scheme, a.User, a.Host, a.Path) != want {
			t.Errorf("%s: %#v, %v", text, a, err)
		}
	}
	for _, text := range []string{"", "ftp://host/Psst", "sftp://me:Psst@host/x", "sftp://me:Psst/x@host/x",
		"s3://Psst@bucket", "s3://bucket?key=Psst", "s3://host:9000/bucket", "s3:///x", "s3://bucket/../x",
		"sftp://host/x", "sftp://me@host", "sftp://me@host:path"} {
		if _, err := Parse(text); err == nil || strings.Contains(err.Error(), "Psst") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestRemoteLookalikes(t *testing.T) {
	for _, text := range []string{"me@host/dfs", "me@host", "me@host:path", "host:/path", "me:Psst@host/x", "sftp//host/x",
		"SFTP;//host/x", "sftp/me@host/x", "sftp:/host/x", "s3//bucket", "s3:bucket", `\\host\share`, "~/x"} {
		dir := t.TempDir()
		t.Chdir(dir)
		if _, err := Parse(text); err == nil || strings.Contains(err.Error(), "Psst") {
			t.Errorf("%q: %v", text, err)
		}
		wantLocal(t, "./"+text, dir+"/"+text)
		if err := os.MkdirAll(text, 0o700); err != nil {
			t.Fatal(err)
		}
		wantLocal(t, text)
	}
	wantLocal(t, "-", "s3", "sftp/x", "backups//x", "@backups/x", "disk/me@host", "disk/03:00")
}

func wantLocal(t *testing.T, paths ...string) {
	t.Helper()
	for _, path := range paths {
		if a, err := Parse(path); err != nil || a.Remote() || a.Path != path {
			t.Errorf("%q: %#v, %v", path, a, err)
		}
	}
}

func TestAWSSettings(t *testing.T) {
	home := t.TempDir()
	env := map[string]string{"HOME": home, "AWS_PROFILE": "vault",
		"AWS_CONFIG_FILE": home + "/config", "AWS_SHARED_CREDENTIALS_FILE": home + "/keys"}
	want := func(file, content, text string) {
		t.Helper()
		if err := os.WriteFile(home+"/"+file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		c, err := FindCredentials(Address{Scheme: S3}, func(name string) string { return env[name] })
		got := fmt.Sprintln(c.Endpoint, c.Region, c.AccessKey, c.SecretKey, c.SessionToken, err)
		if !strings.Contains(got, text) || strings.Contains(fmt.Sprintf("%+v %v", c, err), "Psst") {
			t.Errorf("got %s want %s", got, text)
		}
	}
	want("config", "[profile vault]\nregion = here\nendpoint_url = http://127.0.0.1:1\n", "no credentials")
	want("keys", "[vault]\nPsst\n", "name = value")
	want("keys", "\ufeff[vault]\r\nAWS_ACCESS_KEY_ID=a\r\naws_secret_access_key = Psst#1 \r\naws_session_token=t",
		"http://127.0.0.1:1 here a Psst#1 t <nil>")
	env["AWS_ACCESS_KEY_ID"] = "b"
	want("unused", "", "under [vault] in "+home+"/keys")
	env["AWS_SECRET_ACCESS_KEY"], env["AWS_ENDPOINT_URL"] = "Psst2\r", "http://127.0.0.1:2"
	want("unused", "", "http://127.0.0.1:2 here b Psst2  <nil>")
}
