package accounts

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"dfs/internal/auth/account"
	"dfs/tests/harness"
)

func (s *site) testSharedFolder(t *testing.T) {
	t.Run("created", s.testCreatedInShared)
	t.Run("from a quota", func(t *testing.T) { s.testBroughtToShared(t, s.anna) })
	t.Run("without a quota", func(t *testing.T) { s.testBroughtToShared(t, s.carl) })
	t.Run("mount", s.testSharedOnMount)
	t.Run("failed move", s.testFailedMove)
	t.Run("whole folders", s.testWholeFolders)
}

// benChanges checks that ben can change, replace and remove all at and below a name.
func (s *site) benChanges(t *testing.T, top string) {
	t.Helper()
	files, dav := s.sftp(t, s.ben), s.dav(t, s.ben)
	must(t, filepath.WalkDir(s.homes.Path(top), func(file string, entry fs.DirEntry, err error) error {
		if err != nil || entry.Type() == fs.ModeSymlink {
			return err
		}
		name := strings.TrimPrefix(file, s.homes.Dir)
		if entry.IsDir() {
			err = cmp.Or(files.Mkdir(name+"/new"), files.RemoveDirectory(name+"/new"))
		} else {
			err = files.put(name, "edited", os.O_APPEND)
		}
		if err != nil {
			return fmt.Errorf("ben cannot change %s, which has %s: %w", name, permissions(t, file), err)
		}
		if !entry.IsDir() {
			dav.want(t, 201, "PUT "+name, "replaced")
			dav.want(t, 201, "PUT "+name, "replaced again, now as the owner")
		}
		return nil
	}))
	dav.want(t, 204, "DELETE "+top, "")
}

// makeTree makes a directory with modes that would keep others out.
func makeTree(dir string) error {
	return cmp.Or(os.Mkdir(dir, 0o700), os.Mkdir(dir+"/sticky", 0o700), os.Chmod(dir+"/sticky", os.ModeSticky|0o777),
		os.WriteFile(dir+"/private", []byte("1"), 0o600), os.WriteFile(dir+"/sticky/read-only", []byte("2"), 0o444))
}

func (s *site) testCreatedInShared(t *testing.T) {
	local, key := t.TempDir()+"/tree", newKey(t, "ed25519", "for uploads")
	must(t, makeTree(local))
	s.Do(t, "user", "key", "add", "anna", key+".pub")
	s.openSSH(t, "anna", key, "cd /shared", "put "+local+"/private plain", "put -p "+local+"/sticky/read-only preserved",
		"put -r "+local+" recursive", "put -rp "+local+" both", "put -r "+local+" changed", "chmod 400 changed/private",
		fmt.Sprint("chgrp ", s.anna.UID, " changed/private"), "chmod 1500 changed/sticky", "chmod 700 changed")
	dav := s.dav(t, s.anna)
	dav.want(t, 201, "MKCOL /shared/dav", "")
	dav.want(t, 201, "PUT /shared/dav/put", "text")
	token := dav.want(t, 201, "LOCK /shared/dav/locked", lockBody).Header.Get("Lock-Token")
	dav.want(t, 204, "UNLOCK /shared/dav/locked", "", "Lock-Token: "+token)
	for _, name := range []string{"plain", "preserved", "recursive", "both", "changed", "dav"} {
		t.Run(name, func(t *testing.T) { s.benChanges(t, "/shared/"+name) })
	}
}

func (s *site) testBroughtToShared(t *testing.T, u harness.User) {
	files, dav := s.sftp(t, u), s.dav(t, u)
	transfer := func(method string) func(from, to string) error {
		return func(from, to string) error {
			if r := dav.do(t, method+" "+from, "", "Destination: "+to); r.StatusCode >= 300 {
				return fmt.Errorf("%s: %s", r.Status, r.body)
			}
			return nil
		}
	}
	ways := map[string]func(from, to string) error{
		"rename": files.Rename, "MOVE": transfer("MOVE"), "COPY": transfer("COPY")}
	home := "/" + u.Name
	s.write(t, u, home+"/target", "stays private")
	must(t, os.Chmod(s.homes.Path(home, "target"), 0o600))
	for way, bring := range ways {
		t.Run(way, func(t *testing.T) {
			from, to := path.Join(home, way), "/shared/"+u.Name+way
			must(t, s.as(u, func() error {
				return cmp.Or(makeTree(from), os.WriteFile(from+"/acl", nil, 0o600),
					os.Symlink(home+"/target", from+"/link"), os.WriteFile(from+"-file", nil, 0o400))
			}))
			run(t, "setfacl", "-m", fmt.Sprintf("u:%d:r,g::-", s.ben.UID), s.homes.Path(from, "acl"))
			run(t, "setfacl", "-d", "-m", "g::-", s.homes.Path(from))
			must(t, cmp.Or(bring(from, to), bring(from+"-file", to+"-file")))
			s.write(t, u, to+"/later", "from a mount")
			s.benChanges(t, to)
			s.benChanges(t, to+"-file")
			equal(t, permissions(t, s.homes.Path(home, "target")), fmt.Sprintf("%d:%[1]d 600", u.UID))
		})
	}
	if u == s.carl { // no link crosses the border of a quota
		must(t, files.Link(home+"/target", "/shared/linked"))
		s.benChanges(t, "/shared/linked")
	}
}

// testSharedOnMount: the default ACL overrides a umask, and nothing else changes POSIX's rules.
func (s *site) testSharedOnMount(t *testing.T) {
	s.write(t, s.carl, "/shared/mounted/file", "text")
	s.write(t, s.carl, "/carl/moved", "text")
	must(t, s.as(s.carl, func() error {
		return cmp.Or(os.WriteFile("/shared/own", nil, 0o600), os.Rename("/carl/moved", "/shared/moved"))
	}))
	equal(t, permissions(t, s.homes.Path("shared/own")), fmt.Sprintf("%d:%d 600", s.carl.UID, account.SharedGID))
	equal(t, permissions(t, s.homes.Path("shared/moved")), fmt.Sprintf("%d:%[1]d 644", s.carl.UID))
	s.dav(t, s.ben).want(t, 403, "GET /shared/own", "")
	s.dav(t, s.ben).want(t, 403, "PUT /shared/moved", "other")
	s.benChanges(t, "/shared/mounted")
}

func (s *site) testFailedMove(t *testing.T) {
	u := s.add(t, "small", "--quota", "256K")
	s.write(t, s.ben, "/shared/large/a", "first")
	s.write(t, s.ben, "/shared/large/b", strings.Repeat("x", 1<<20))
	s.write(t, u, "/small/old/kept", "old")
	s.write(t, u, "/small/stuck/free", "free")
	s.write(t, u, "/small/stuck/unreadable", "unreadable")
	must(t, os.Chmod(s.homes.Path("small/stuck/unreadable"), 0))
	dav, files := s.dav(t, u), s.sftp(t, u)
	dav.want(t, 201, "PUT /small/deleted", "") // so that the trash exists, which a replacement makes before it fails
	dav.want(t, 204, "DELETE /small/deleted", "")
	dav.want(t, 204, "POST /small/?empty", "")
	before := s.contents(t, "small", "shared")
	dav.want(t, 507, "MOVE /shared/large", "", "Destination: /small/new")
	dav.want(t, 507, "MOVE /shared/large", "", "Destination: /small/old")
	dav.want(t, 507, "MOVE /shared/large/b", "", "Destination: /small/old/kept")
	dav.want(t, 403, "MOVE /small/stuck", "", "Destination: /shared/large")
	dav.want(t, 403, "MOVE /shared/large", "", "Destination: /ben/large")
	for from, to := range map[string]string{"/shared/large": "/small/new", "/small/stuck": "/shared/stuck"} {
		if files.Rename(from, to) == nil {
			t.Errorf("%s was renamed to %s", from, to)
		}
	}
	equal(t, s.contents(t, "small", "shared"), before)
}

// contents describes the files below some directories.
func (s *site) contents(t *testing.T, dirs ...string) (text string) {
	t.Helper()
	for _, dir := range dirs {
		text += fmt.Sprintln(s.names(t, dir), harness.Hashes(t, s.homes.Path(dir)))
	}
	return text
}

// testWholeFolders: a home and the shared folder cannot go, so no request may empty them on the way.
func (s *site) testWholeFolders(t *testing.T) {
	for _, u := range []harness.User{s.add(t, "limited", "--quota", "10M"), s.add(t, "unlimited")} {
		home := "/" + u.Name
		s.write(t, u, home+"/dir/file", "private")
		s.write(t, u, "/shared/whole/file", "common")
		s.Do(t, "quota", "set", account.Home("shared/whole"), "--size", "10M")
		before := s.contents(t, u.Name, "shared")
		dav, files := s.dav(t, u), s.sftp(t, u)
		for whole, other := range map[string]string{home: "/shared/whole", "/shared": home + "/dir"} {
			dav.want(t, 403, "DELETE "+whole, "")
			dav.want(t, 403, "DELETE "+whole+"/", "")
			dav.want(t, 403, "MOVE "+whole, "", "Destination: "+other+"/new")
			dav.want(t, 403, "MOVE "+whole, "", "Destination: "+other)
			dav.want(t, 403, "MOVE "+other, "", "Destination: "+whole+"/")
			dav.want(t, 403, "COPY "+other, "", "Destination: "+whole+"/")
			dav.want(t, 403, "COPY "+other+"/file", "", "Destination: "+whole)
			if files.RemoveDirectory(whole) == nil || files.Rename(whole, other+"/new") == nil {
				t.Errorf("SFTP has removed %s", whole)
			}
		}
		dav.want(t, 403, "DELETE /", "")
		equal(t, s.contents(t, u.Name, "shared"), before)
	}
}
