// Package household sets up the service that serves a cluster's accounts. It does the work of dfs share.
//
//	/etc/dfs/shares/household.conf      the settings, and the ARGS that follow from them
//	/etc/dfs/shares/household.login/    a login that is being made
//	/var/lib/dfs-share/household/       the login, the host keys and the certificates for HTTPS
//
// # Contract
//
// Enable makes every check that needs no cluster before its first change. Then it takes these steps:
//
//  1. Unless the cluster accepts the share's login, a new one is made in household.login. A repeated call resumes
//     there with the same token and key, so that the cluster gets no second certificate.
//  2. If the login or the settings change, the service is stopped. So a running service always has what the files say.
//  3. The files are written, and the service is started and enabled.
//
// If step 3 fails, the earlier settings are restored. If the process dies, the next Enable completes the work.
//
// The share faces the network and owns its directory. Root therefore writes there only through an os.Root, which no
// symbolic link can lead elsewhere.
package household

import "dfs/host/systemd"

// Service is the household's instance of dfs-share@.service.
const Service systemd.Share = "household"
