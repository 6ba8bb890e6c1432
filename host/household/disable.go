package household

import (
	"context"
	stderrors "errors"
	"os"

	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/client/config"
)

// Disabled is the result of Disable.
type Disabled struct {
	Login string // the name of the share's certificate; "" if it had none
	// NotRevoked is why that certificate is still valid. The login then stays, for a later Enable or Disable.
	NotRevoked error
}

// Disable stops the service for good, and revokes its certificate if it can. admin may be nil. The settings, the host
// keys and the certificates for HTTPS stay.
func (*Machine) Disable(ctx context.Context, admin *config.Target) (d Disabled, err error) {
	if _, err := readSettings(); errors.Is(err, errors.KindForeign) {
		return d, err
	}
	if err := stderrors.Join(Service.Disable(ctx), Service.Stop(ctx)); err != nil {
		return d, err
	}
	if staged, err := loadLogin(stagingDir()); err == nil && staged.revoke(ctx, admin) == nil {
		if err := os.RemoveAll(stagingDir()); err != nil {
			return d, err
		}
	}
	current, _ := loadLogin(Service.StateDir()) // a damaged login is of no use to anybody
	if current == nil || current.identity().Role != pki.RoleShare {
		return d, nil
	}
	d.Login = current.identity().Name
	if d.NotRevoked = current.revoke(ctx, admin); d.NotRevoked != nil {
		return d, nil
	}
	dir, err := openStateDir(ctx)
	if err != nil {
		return d, err
	}
	defer dir.close()
	return d, dir.removeLogin()
}
