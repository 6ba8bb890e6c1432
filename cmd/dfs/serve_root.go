package main

import (
	stderrors "errors"
	"fmt"
	"os"
	"path"
	"strings"

	"golang.org/x/sys/unix"

	"dfs/internal/auth/pki"
	"dfs/internal/base/escape"
	"dfs/posixclient"
)

// checkReach refuses a share that would give all files, or root's rights, to guests without being asked to.
func (s *shareCommand) checkReach() error {
	id, isClient := s.clientIdentity()
	uid := uint32(os.Geteuid())
	if isClient {
		uid = id.UID
	}
	switch {
	case s.withAccounts:
		return nil
	case s.dir == "" && id.Subtree == "":
		return stderrors.New("name the directory to share, such as /photos; write / to share all files")
	case uid == 0 && !s.asRoot:
		return stderrors.New("everybody who logs in would act as root, and could read and delete private files: " +
			"give the share a user with dfs token create --role client --uid UID and dfs login, or add --as-root")
	}
	return nil
}

// enterRoot confines the share to its directory.
func (s *shareCommand) enterRoot(client *posixclient.Client) (err error) {
	s.files, err = client.WithRoot(s.dir)
	if err == nil {
		_, err = s.files.Stat("/")
	}
	dir, mkdir := s.rootInCluster()
	switch {
	case stderrors.Is(err, os.ErrNotExist) && !strings.HasPrefix(s.dir, "/.dfs"):
		return fmt.Errorf("the cluster has no directory %q; make it %s", dir, mkdir)
	case err != nil:
		return fmt.Errorf("%w; PATH must be a directory outside the snapshots, with no symbolic link on the way", err)
	case s.readOnly || !stderrors.Is(s.files.Access("/", unix.W_OK), os.ErrPermission):
		return nil
	}
	warning := "the share's user may not write to its top directory, so uploads there will be denied"
	if _, ok := s.clientIdentity(); ok && dir != "/" {
		warning += "; give it to that user " + mkdir
	}
	s.log.Warn(warning)
	return nil
}

// clientIdentity returns the share's certificate, if that has the role client.
func (s *shareCommand) clientIdentity() (_ pki.Identity, ok bool) {
	if s.target.Credentials == nil {
		return pki.Identity{}, false
	}
	id := s.target.Credentials.Identity()
	return id, id.Role == pki.RoleClient
}

// rootInCluster returns the share's directory as an administrator sees it, and how to make it for the share's user.
func (s *shareCommand) rootInCluster() (dir, mkdir string) {
	id, ok := s.clientIdentity()
	if !ok {
		return s.dir, "with: dfs mkdir -p " + escape.ShellWord(s.dir)
	}
	dir = path.Join("/", id.Subtree, s.dir)
	return dir, fmt.Sprintf("on a node with: sudo dfs mkdir -p %s --owner %d:%d", escape.ShellWord(dir), id.UID, id.GID)
}
