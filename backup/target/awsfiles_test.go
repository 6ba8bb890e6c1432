package target

import (
	"maps"
	"os"
	"strings"
	"testing"
)

// These tests only read settings. None opens a target.

const ownServer = "http://127.0.0.1:1"

// resolve returns the endpoint that a config file gives the profile work, or the error. URL stands for ownServer.
func resolve(t *testing.T, config string, more map[string]string) string {
	home := t.TempDir()
	env := map[string]string{"HOME": home, "AWS_CONFIG_FILE": home + "/config", "AWS_PROFILE": "work",
		"AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "b"}
	maps.Copy(env, more)
	if err := os.WriteFile(home+"/config", []byte(strings.ReplaceAll(config, "URL", ownServer)), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := FindCredentials(Address{Scheme: S3}, func(name string) string { return env[name] })
	if err != nil {
		return err.Error()
	}
	return c.Endpoint
}

func TestEndpointIsUsed(t *testing.T) {
	for _, config := range []string{
		"[profile work]\nendpoint_url = URL",
		"[profile \"work\"]\nendpoint_url = URL",
		"[ profile  'work' ] # mine\nEndpoint_Url: \"URL\" # mine",
		"[work]\n  aws_session_token =\n  endpoint_url = URL",
		"[profile work]\ns3 =\n  endpoint_url = URL\nsqs =\n  endpoint_url = other",
		"[profile work]\nservices = home\n[services home]\ns3 =\n  endpoint_url = URL\nsqs =\n  endpoint_url = other",
		"[services \"home\"]\n\ts3 = # mine\n\n# mine\n\t\tendpoint_url=URL\n[profile work]\nendpoint_url=other\nservices=home",
	} {
		for _, end := range []string{"\n", "\r\n", "\r"} {
			text := strings.ReplaceAll(config, "\n", end)
			if got := resolve(t, text, nil); got != ownServer {
				t.Errorf("%q gives %s", text, got)
			}
		}
	}
}

func TestEndpointInDoubtIsRefused(t *testing.T) {
	for config, want := range map[string]string{
		"[work]\n[services home]\ns3 =\n  endpoint_url = URL":                `"services = home"`,
		"[work]\nservices = home\n[services home]\ns3 =\nendpoint_url = URL": "indented",
		"[work]\nservices = home":                                            `no section "[services home]"`,
		"[profile other]\nendpoint_url = URL":                                "no such profile",
		"[work]\n[Profile Work]\nendpoint_url = URL":                         "[Profile Work]",
		"[work]\nendpoint = URL":                                             "needs endpoint_url",
		"[work]\nendpoint-url = URL":                                         "needs endpoint_url",
		"[work]\nendpoint_url URL":                                           "needs endpoint_url",
		"[work]\nendpoint_url =\n  URL":                                      "needs endpoint_url",
		"endpoint_url = URL\n[work]":                                         "outside any profile",
	} {
		if got := resolve(t, config, nil); !strings.Contains(got, want) || !strings.Contains(got, "/config") {
			t.Errorf("%q gives %s", config, got)
		}
		if got := resolve(t, config, map[string]string{"AWS_ENDPOINT_URL": ownServer}); got != ownServer {
			t.Errorf("with the variable, %q gives %s", config, got)
		}
	}
	for _, path := range []string{t.TempDir(), t.TempDir() + "/absent"} {
		if got := resolve(t, "", map[string]string{"AWS_CONFIG_FILE": path, "AWS_PROFILE": ""}); !strings.Contains(got, path) {
			t.Errorf("an unreadable file gives %s", got)
		}
	}
}

func TestEndpointDefaultsToAmazon(t *testing.T) {
	const want = "https://s3.amazonaws.com"
	for _, config := range []string{
		"[work]\nuse_fips_endpoint = false\nendpoint_discovery_enabled = true\n# endpoint_url = URL",
		"[work]\n[default]\nendpoint_url = URL",
		"[work]\n[profile other]\nservices = home\n[services home]\ns3 =\n  endpoint_url = URL",
		"[work]\nservices = home\n[services home]\nsqs =\n  endpoint_url = URL",
	} {
		if got := resolve(t, config, nil); got != want {
			t.Errorf("%q gives %s", config, got)
		}
	}
	if got := resolve(t, "", map[string]string{"AWS_CONFIG_FILE": "", "AWS_PROFILE": ""}); got != want {
		t.Errorf("variables alone give %s", got)
	}
}

func TestEndpointIsDescribed(t *testing.T) {
	home := t.TempDir()
	env := map[string]string{"HOME": home, "AWS_PROFILE": "work",
		"AWS_CONFIG_FILE": home + "/config", "AWS_SHARED_CREDENTIALS_FILE": home + "/keys"}
	for name, text := range map[string]string{"config": "", "keys": "[work]\naws_access_key_id=a\naws_secret_access_key=b"} {
		if err := os.WriteFile(home+"/"+name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for endpoint, want := range map[string]string{
		"":                            "the S3 endpoint is https://s3.amazonaws.com (Amazon); for another provider, set AWS_ENDPOINT_URL",
		ownServer + "/?token=Psst":    "the S3 endpoint is " + ownServer,
		"http://me:Psst@127.0.0.1:1/": "",
	} {
		env["AWS_ENDPOINT_URL"] = endpoint
		c, err := FindCredentials(Address{Scheme: S3}, func(name string) string { return env[name] })
		if got := c.DescribeEndpoint(); got != want || err != nil {
			t.Errorf("%q gives %q, %v", endpoint, got, err)
		}
	}
}
