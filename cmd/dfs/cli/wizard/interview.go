package wizard

import (
	"context"
	"os/exec"
	"strings"
	"time"

	"dfs/host/setup"
	"dfs/internal/auth/pki"
	"dfs/internal/auth/token"
	"dfs/internal/base/errors"
)

// interview settles each open answer, by a question or by its default, and checks those of the flags.
func (w *wizard) interview(ctx context.Context) error {
	if err := w.checkSituation(ctx); err != nil || w.isStopped() {
		return err
	}
	topics := []func(context.Context) error{w.chooseMount, w.chooseTies}
	if w.isBox() {
		topics = append([]func(context.Context) error{w.chooseAddress, w.chooseStore, w.chooseDisks, w.chooseEncryption}, topics...)
		topics = append(topics, w.chooseBackup, w.chooseLeaveOut, w.chooseNotify, w.chooseSpread)
	}
	for _, choose := range topics {
		if err := choose(ctx); err != nil {
			return err
		}
	}
	return nil
}

// checkSituation refuses a token or a flag that does not suit this machine.
func (w *wizard) checkSituation(ctx context.Context) error {
	if isGiven(w.Owner) {
		name, err := exec.CommandContext(ctx, "id", "--user", "--name", "--", w.Owner).Output() // id also knows LDAP's users
		if err != nil {
			return refusal("this machine has no user %q: give --owner the name of one, or none", w.Owner)
		}
		w.Owner = strings.TrimSpace(string(name))
	}
	if err := w.checkToken(); err != nil {
		return err
	}
	hasFlagsOfBox := w.Node.Data != "" || len(w.Node.Disks) > 0 || isYes(w.Encrypt) || isYes(w.Spread) ||
		isGiven(w.Backup) || isGiven(w.Notify)
	switch role := w.wantedRole(); {
	case role == pki.RoleStorage:
		return refusal("setup is not for a storage node: use dfs join and dfs disk add")
	case role != pki.RoleNode && role != pki.RoleMount && role != pki.RoleAdmin:
		return refusal("setup is for the roles node, mount and admin; for the role %s, use dfs login", role)
	case !w.isBox() && hasFlagsOfBox:
		return refusal("with the role %s this machine only mounts: set up disks, encryption, backups and messages on a box", role)
	case !w.isBox():
		return nil
	case w.isFirstBox() && isYes(w.Spread):
		return refusal("--across boxes is for a further box, and this is the first: leave it out")
	case w.BackupKeyFile != "" && !isGiven(w.Backup) && !w.asks():
		return refusal("--backup-key-file needs --backup")
	}
	return w.checkNoEarlierNode()
}

// checkToken lets a machine of the token's cluster ignore it, so that the same command line continues.
func (w *wizard) checkToken() error {
	switch t := w.Token; {
	case t == nil:
	case w.config == nil && time.Now().After(t.Expires):
		return token.Expired(t.Expires)
	case w.config == nil:
	case !setup.IsOfCluster(w.config, t.CA):
		return errors.New(errors.KindForeign, "the token is of another cluster than this machine (see: dfs config)")
	case t.Role == pki.RoleNode && !w.isBox():
		return refusal("this machine has a login already; to make it a box, run: dfs join --force")
	}
	return nil
}

func isGiven(answer string) bool { return answer != "" && answer != None }

// settle gives take the answer of the flag, else the owner's, else the proposal.
func (w *wizard) settle(ctx context.Context, given string, q question, take func(answer string) error) error {
	switch {
	case given != "":
		return take(given)
	case !w.asks():
		return take(q.proposal)
	}
	w.dialog.Say(q.intro)
	return w.dialog.Ask(ctx, q.text, q.proposal, take)
}

type question struct{ intro, text, proposal string }
