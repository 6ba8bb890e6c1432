package verdict

import (
	"fmt"
	"slices"

	"dfs/internal/auth/account"
	"dfs/internal/base/escape"
	"dfs/internal/wire/watchpb"
)

func notifyWarnings(f *Figures) (warnings []Warning) {
	dfs := f.Commands
	for _, t := range f.Watch.GetFailing() {
		warnings = append(warnings, Warning{Kind: WarnNotify, Subject: t.GetId(),
			Cause: fmt.Sprintf("notifications to the %s target %s fail: %s", t.GetKind(), t.GetId(), t.GetError()),
			Next:  "remove that cause, and run " + dfs.Line("notify test") + "; or run " + dfs.Line("notify rm "+t.GetId())})
	}
	return warnings
}

func accountWarnings(f *Figures) (warnings []Warning) {
	dfs := f.Commands
	for _, a := range f.Watch.GetUnreadableAccounts() {
		w := Warning{Kind: WarnAccount, Subject: a.GetName(),
			Cause: "new accounts get no automatic uid: " + a.GetError(), Next: "give the next dfs user add a --uid"}
		if name := escape.ShellWord(a.GetName()); a.GetName() != "" {
			w.Cause = fmt.Sprintf("the account %s cannot log in, and none can be added: %s", name, a.GetError())
			w.Next = "unless a newer dfs wrote it, run " + dfs.Line("user rm "+name) + " && " + dfs.Line("user add "+name+" --adopt")
		}
		warnings = append(warnings, w)
	}
	for _, top := range f.Watch.GetOpenTops() {
		if w := openTopWarning(top); !slices.Contains(warnings, w) { // those without names are alike
			warnings = append(warnings, w)
		}
	}
	return warnings
}

func openTopWarning(top *watchpb.OpenTop) Warning {
	var subject string
	dir := "an entry of " + account.Root
	if name := string(top.GetName()); name != "" {
		subject = escape.Line(account.Home(name))
		dir = subject
	}
	if top.GetIsHome() {
		return Warning{Kind: WarnOpenHome, Subject: subject,
			Cause: "the permissions of " + dir + " let other users of a mount in; shares keep them out",
			Next:  "on a mount, give it the mode 700; setfacl can then admit a single Unix user, such as a media server"}
	}
	return Warning{Kind: WarnHiddenFolder, Subject: subject,
		Cause: "no account can reach " + dir + ", because that is neither its home nor the shared folder",
		Next: "on a mount, move it into " + account.Home(account.Shared) +
			", or out of " + account.Root + "; or give it the mode 700"}
}
