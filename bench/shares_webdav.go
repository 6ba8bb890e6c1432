package main

import (
	"cmp"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"

	"golang.org/x/crypto/bcrypt"
)

// davClient sends the requests of one user to a folder of a WebDAV share.
type davClient struct {
	url, user, password string
	http                *http.Client
}

// newDAVClient accepts the self-signed certificate of the share that the benchmark has started.
func newDAVClient(url, user, password string) davClient {
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	return davClient{url: url, user: user, password: password, http: &http.Client{Transport: transport}}
}

func (d davClient) send(method, name string, body io.Reader, length int64, to io.Writer) error {
	r, err := http.NewRequest(method, d.url+"/"+name, body)
	if err != nil {
		return err
	}
	r.ContentLength = length
	r.Header.Set("Depth", "1") // for PROPFIND
	r.SetBasicAuth(d.user, d.password)
	reply, err := d.http.Do(r)
	if err != nil {
		return err
	}
	if reply.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s %s: %s", method, name, reply.Status)
	}
	if reply.ContentLength >= 0 && reply.ContentLength < 1<<20 { // too small to pay for a large buffer
		_, copyErr := io.Copy(to, reply.Body)
		return cmp.Or(err, copyErr, reply.Body.Close())
	}
	return cmp.Or(err, copyInPieces(to, reply.Body), reply.Body.Close())
}

func (d davClient) route(name string, pid int) route {
	up := func(file *os.File, name string) error {
		info, err := file.Stat()
		if err != nil {
			return err
		}
		return d.send(http.MethodPut, name, file, info.Size(), io.Discard)
	}
	down := func(file *os.File, name string) error { return d.send(http.MethodGet, name, nil, 0, file) }
	list := func() error { return d.send("PROPFIND", "", nil, 0, io.Discard) }
	return route{name: name, pid: pid, up: withLocal(os.Open, up), down: withLocal(os.Create, down), list: list}
}

// writeHtpasswd makes a password file with one user.
func (f *shareFarm) writeHtpasswd(user, password string) (file string, _ error) {
	file = filepath.Join(f.dir, "htpasswd")
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
	return file, cmp.Or(err, os.WriteFile(file, append([]byte(user+":"), hash...), 0o600))
}

func (f *shareFarm) startWebDAV() (route, error) {
	password := rand.Text()
	users, err := f.writeHtpasswd("user", password)
	if err != nil {
		return route{}, err
	}
	addr, pid, err := f.serve("webdav", "--htpasswd", users)
	return newDAVClient("http://"+addr, "user", password).route("WebDAV", pid), err
}
