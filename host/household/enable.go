package household

import (
	"bytes"
	"context"
	stderrors "errors"
	"os"
	"path/filepath"

	"dfs/admin"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/lockfile"
)

// lockPath keeps two commands from changing the service at once.
const lockPath = "/run/dfs-share-household.lock"

// Machine is this machine, with the right to change its service until Close.
type Machine struct{ lock *os.File }

// Open fails unless the caller is root and the machine can run the service.
func Open(ctx context.Context) (*Machine, error) {
	if os.Geteuid() != 0 {
		return nil, errors.New(errors.KindPermission, "only root can change a service: run this command with sudo")
	}
	if err := Service.CheckInstalled(ctx); err != nil {
		return nil, err
	}
	lock, err := lockfile.Lock(lockPath, 0o600)
	if errors.Is(err, errors.KindBusy) {
		return nil, errors.New(errors.KindBusy, "another dfs share command is running: wait for it to end")
	} else if err != nil {
		return nil, err
	}
	return &Machine{lock}, nil
}

// Close lets other commands change the service.
func (m *Machine) Close() { _ = m.lock.Close() }

// Enabled is the result of Enable.
type Enabled struct {
	Description
	NewLogin bool
	// StaleCopy is why the certificate's files could not be read again. The share then keeps its earlier copy.
	StaleCopy error
	// Schedule is that of the cluster's snapshots, or nil if this machine cannot ask for it.
	Schedule *admin.SnapshotSchedule
}

// version is the content of the files that configure the service.
type version struct {
	settings    *Settings // nil if there is no file
	certificate []byte    // of copiedCertificate; nil if there is no file
}

// Enable returns when the share serves. change gets the present settings, or the defaults.
func (m *Machine) Enable(ctx context.Context, by Authority, change func(*Settings)) (*Enabled, error) {
	old, err := readVersion()
	if err != nil {
		return nil, err
	}
	next, staleCopy, err := old.changed(change)
	if err != nil {
		return nil, err
	}
	var running *Settings
	serving := Service.Active(ctx)
	if serving {
		running = old.settings
	}
	if serving && running == nil { // the file was removed, so the share's ports are unknown
		err = Service.Stop(ctx)
	}
	if err == nil {
		err = next.settings.checkPorts(running)
	}
	if err != nil {
		return nil, err
	}
	fresh, err := by.renewLogin(ctx, serving)
	if err != nil {
		return nil, err
	}
	keepRunning := running != nil && fresh == nil && running.args() == next.settings.args()
	if err := next.activate(ctx, fresh, keepRunning); err != nil {
		return nil, m.undo(context.WithoutCancel(ctx), err, old, running != nil, by)
	}
	description, err := next.settings.describe()
	if err != nil {
		return nil, err
	}
	return &Enabled{Description: *description, NewLogin: fresh != nil, StaleCopy: staleCopy, Schedule: by.schedule(ctx)}, nil
}

func (a Authority) schedule(ctx context.Context) *admin.SnapshotSchedule {
	if a.Admin == nil {
		return nil
	}
	client, err := dialAdmin(ctx, a.Admin)
	if err != nil {
		return nil
	}
	defer client.Close()
	status, err := client.SnapshotStatus(ctx)
	if err != nil {
		return nil
	}
	return &status.Schedule
}

func readVersion() (v version, err error) {
	if v.settings, err = readSettings(); err != nil || v.settings == nil || v.settings.CertFile == "" {
		return v, err
	}
	if dir, err := os.OpenRoot(Service.StateDir()); err == nil {
		v.certificate, _ = dir.ReadFile(copiedCertificate) // a lost copy is made again
		_ = dir.Close()
	}
	return v, nil
}

// changed returns the next version. See Enabled for staleCopy.
func (v version) changed(change func(*Settings)) (next version, staleCopy, err error) {
	s := Settings{SFTPListen: DefaultSFTPListen, WebDAVListen: DefaultWebDAVListen}
	if v.settings != nil {
		s = *v.settings
	}
	change(&s)
	next.settings = &s
	if err := s.validate(); err != nil || s.CertFile == "" {
		return next, nil, err
	}
	next.certificate, err = s.readCertificate()
	hasCopy := v.certificate != nil && v.settings.CertFile == s.CertFile && v.settings.KeyFile == s.KeyFile
	if hasCopy && errors.Is(err, errors.KindNotExist) {
		next.certificate = v.certificate
		return next, err, nil
	}
	return next, nil, err
}

// activate runs the service with v, and with the login fresh unless that is nil.
func (v version) activate(ctx context.Context, fresh *login, keepRunning bool) error {
	if !keepRunning {
		if err := Service.Stop(ctx); err != nil {
			return err
		}
	}
	if err := v.write(ctx, fresh); err != nil {
		return errors.New(errors.KindOf(err), "cannot write the share's files: %w", err)
	}
	if err := Service.Start(ctx); err != nil {
		return err
	}
	return Service.Enable(ctx)
}

func (v version) write(ctx context.Context, fresh *login) error {
	dir, err := openStateDir(ctx)
	if err != nil {
		return err
	}
	defer dir.close()
	if fresh != nil {
		if err := fresh.moveTo(dir); err != nil {
			return err
		}
	}
	if present, _ := dir.ReadFile(copiedCertificate); v.certificate != nil && !bytes.Equal(present, v.certificate) {
		if err := dir.put(copiedCertificate, v.certificate); err != nil {
			return err
		}
	}
	if err := v.writeSettings(); err != nil || v.certificate != nil {
		return err
	}
	return dir.RemoveAll(copiedCertificate)
}

func (v version) writeSettings() error {
	if v.settings == nil {
		return os.RemoveAll(Service.SettingsFile())
	}
	if err := makePublicDir(filepath.Dir(Service.SettingsFile())); err != nil {
		return err
	}
	return v.settings.write()
}

// undo returns to old after activate has failed with cause, and adds the outcome to that error.
func (m *Machine) undo(ctx context.Context, cause error, old version, wasServing bool, by Authority) error {
	err := stderrors.Join(Service.Stop(ctx), old.write(ctx, nil))
	outcome := "the share is stopped, and its settings are as before"
	switch {
	case err != nil:
	case wasServing:
		err = Service.Start(ctx)
		outcome = "the share runs again with its earlier settings"
	case old.settings == nil || !Service.Enabled(ctx):
		_, err = m.Disable(ctx, by.Admin)
		outcome = "the share is not enabled"
	}
	if err != nil {
		return errors.New(errors.KindOf(cause), "%w\nthe earlier state could not be restored either: %s", cause, err.Error())
	}
	return errors.New(errors.KindOf(cause), "%w\n%s", cause, outcome)
}
