package main

import (
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"dfs/tests/support/targettest"
)

func TestInitNamesTheEndpointThatRefusesIt(t *testing.T) {
	server := httptest.NewServer(targettest.S3Error(http.StatusForbidden, "InvalidAccessKeyId", "unknown"))
	defer server.Close()
	for name, value := range map[string]string{
		"ENDPOINT_URL": server.URL, "ENDPOINT_URL_S3": server.URL, "REGION": "here", "ACCESS_KEY_ID": "a",
		"SECRET_ACCESS_KEY": "Psst", "CA_BUNDLE": "", "CONFIG_FILE": os.DevNull, "SHARED_CREDENTIALS_FILE": os.DevNull,
	} {
		t.Setenv("AWS_"+name, value)
	}
	var out strings.Builder
	root := newRoot()
	root.SetErr(&out)
	root.SetArgs([]string{"backup", "init", "--no-encryption", "s3://bucket"})
	if err := root.ExecuteContext(t.Context()); err == nil || !strings.Contains(out.String(), "endpoint is "+server.URL) {
		t.Errorf("got %v after %q", err, out.String())
	}
}
