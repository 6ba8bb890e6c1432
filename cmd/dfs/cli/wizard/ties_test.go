package wizard

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"dfs/cmd/dfs/cli/wizard/dialog"
	"dfs/host/mountpoint"
	"dfs/host/systemd"
	"dfs/tests/support/dockertest"
	"dfs/tests/support/expect"
)

// stockShares is what testparm prints for Debian's smb.conf, with fewer settings.
const stockShares = `# Global parameters
[global]
	log file = /var/log/samba/log.%m
	usershare allow guests = Yes


[homes]
	browseable = No
	valid users = %S


[printers]
	path = /var/tmp
	printable = Yes


[print$]
	path = /var/lib/samba/printers
`

// onlyPrograms leaves only these scripts in the path.
func onlyPrograms(t *testing.T, scripts map[string]string) {
	dir := t.TempDir()
	for name, script := range scripts {
		expect.NoError(t, os.WriteFile(dir+"/"+name, []byte("#!/bin/sh\n"+script), 0o755))
	}
	t.Setenv("PATH", dir)
}

func printing(text string) string { return "printf %s '" + text + "'" }

// tyingWizard is at a terminal whose owner only presses Enter.
func tyingWizard(s service, socket string) (*wizard, *strings.Builder) {
	screen := new(strings.Builder)
	w := &wizard{machine: &machine{services: []service{s}, dockerSocket: socket}, dialog: dialog.New(strings.NewReader("\n"), screen)}
	w.IsTerminal = true
	w.Mount = "/mnt/tied"
	return w, screen
}

func wantProposal(t *testing.T, s service, socket, answer string) {
	t.Helper()
	w, screen := tyingWizard(s, socket)
	expect.NoError(t, w.chooseTies(t.Context()))
	expect.Contains(t, screen.String(), "Tie "+s.title+" to the mount? ["+answer+"]")
	if isTied := slices.Contains(w.Ties, s.unit); isTied != (answer == "yes") {
		t.Errorf("Enter gives the ties %q", w.Ties)
	}
}

func TestProposalForDocker(t *testing.T) {
	link := t.TempDir() + "/link"
	expect.NoError(t, os.Symlink("/mnt", link))
	on := func(source string) string {
		return fmt.Sprintf(`[{"State": "running", "Mounts": [{"Type": "tmpfs"}]}, {"State": "exited", "Mounts": [{"Source": %q}]}]`, source)
	}
	for name, c := range map[string]struct{ systemctl, info, containers, want string }{
		"no containers":         {"", "{}", "[]", "yes"},
		"a volume on the mount": {"", "{}", on("/mnt/tied/db"), "yes"},
		"through a link":        {"", "{}", on(link + "/tied/db"), "yes"},
		"its data on the mount": {"", `{"DockerRootDir": "/mnt/tied/docker"}`, on("/srv"), "yes"},
		"other containers":      {"", "{}", on("/mnt/tied2"), "no"},
		"a monitoring agent":    {"", "{}", on("/"), "no"},
		"stopped":               {"exit 3", "{}", "[]", "no"},
		"no list":               {"", "{}", "sorry", "no"},
	} {
		t.Run(name, func(t *testing.T) {
			onlyPrograms(t, map[string]string{"systemctl": c.systemctl})
			wantProposal(t, service{"docker", docker}, dockertest.With(t, c.info, c.containers), c.want)
		})
	}
}

func TestProposalForSamba(t *testing.T) {
	stock, other := printing(stockShares), stockShares+"[films]\n\tpath = /srv/films\n"
	for name, c := range map[string]struct{ testparm, pdbedit, net, want string }{
		"stock shares":         {stock, "", "exit 255", "yes"},
		"homes with a user":    {stock, printing("ann:1000:\n"), "", "no"},
		"homes on the mount":   {printing("[homes]\n\tpath = /mnt/tied/home/%S\n"), printing("ann:1000:\n"), "", "yes"},
		"another share":        {printing(other), "", "", "no"},
		"a share on the mount": {printing(other + "[files]\n\tpath = /mnt/tied\n"), "", "", "yes"},
		"a user's share":       {stock, "", printing("[music]\npath=/srv/music\ncomment=\n"), "no"},
		"bad settings":         {"exit 1", "", "", "no"},
		"no list of users":     {stock, "exit 1", "", "no"},
	} {
		t.Run(name, func(t *testing.T) {
			onlyPrograms(t, map[string]string{"testparm": c.testparm, "pdbedit": c.pdbedit, "net": c.net})
			wantProposal(t, service{"smbd", samba}, "", c.want)
		})
	}
}

func TestWhenSetupAsksAboutATie(t *testing.T) {
	byUnit := mountpoint.State{Dir: "/mnt/tied", Unit: "dfs-mount@mnt-tied.service", Mounted: true}
	byHand := mountpoint.State{Dir: "/mnt/tied", OnDemand: true, Mounted: true}
	for name, c := range map[string]struct {
		mount       mountpoint.State
		systemctl   string
		isYes, asks bool
	}{
		"a later run":         {mount: byUnit, asks: true},
		"tied":                {mount: byUnit, systemctl: "echo Requires=dfs-ready@mnt-tied.target"},
		"--yes":               {isYes: true},
		"by hand":             {mount: byHand},
		"by hand, and a unit": {mount: byUnit, systemctl: "exit 3"},
	} {
		t.Run(name, func(t *testing.T) {
			onlyPrograms(t, map[string]string{"systemctl": c.systemctl, "testparm": "", "pdbedit": ""})
			w, screen := tyingWizard(service{"smbd", samba}, "")
			w.mounts = []mountpoint.State{c.mount}
			w.Yes = c.isYes
			expect.NoError(t, w.chooseTies(t.Context()))
			if (screen.Len() > 0) != c.asks || (len(w.Ties) > 0) != c.asks {
				t.Errorf("the ties are %q after:\n%s", w.Ties, screen)
			}
		})
	}
}

func TestTheStepSaysWhatRestarts(t *testing.T) {
	script := func(s service, systemctl, info string) string {
		onlyPrograms(t, map[string]string{"systemctl": systemctl})
		w, _ := tyingWizard(s, dockertest.With(t, info, "[]"))
		w.Ties = []string{s.unit}
		p := new(plan)
		w.planTies(t.Context(), p)
		return p.script()
	}
	const enabled = "echo UnitFileState=enabled"
	snap := service{"snap.docker.dockerd", docker}
	expect.Contains(t, script(snap, enabled, "{}"), "with all its containers", "tee "+systemd.TieFile(snap.unit, "/mnt/tied")+"\n",
		"systemctl enable snap.docker.dockerd\nsystemctl restart snap.docker.dockerd\n")
	expect.Contains(t, script(snap, enabled, `{"LiveRestoreEnabled": true}`), "Docker has live-restore")
	expect.Contains(t, script(service{"smb", samba}, "", ""), "disconnects its clients", "daemon-reload\nsystemctl restart smb\n")
	expect.Match(t, `(?s)nothing restarts.*systemctl enable smb\n$`, script(service{"smb", samba}, enabled+"; [ $1 = show ]", ""))
}

func TestOtherNamesOfServices(t *testing.T) {
	for _, c := range []struct{ installed, active, want string }{
		{"snap.docker.dockerd|smb", "none", "snap.docker.dockerd smb"},
		{"docker|snap.docker.dockerd|smbd|smb", "snap.docker.dockerd|smbd|smb", "snap.docker.dockerd smbd"},
		{"docker|snap.docker.dockerd|smbd|smb", "none", "docker smbd"},
	} {
		onlyPrograms(t, map[string]string{"systemctl": "case $2 in " + c.active + ") exit 0;; esac; exit 3"})
		isInstalled := func(s service) bool { return slices.Contains(strings.Split(c.installed, "|"), s.unit) }
		w, _ := tyingWizard(service{}, "")
		w.services = oneUnitEach(t.Context(), slices.DeleteFunc(slices.Clone(tieable), func(s service) bool { return !isInstalled(s) }))
		w.Ties = []string{"docker", "smbd"}
		expect.NoError(t, w.chooseTies(t.Context()))
		if got := strings.Join(w.Ties, " "); got != c.want || len(w.services) != 2 {
			t.Errorf("%+v: --tie docker,smbd gives %q of %v", c, got, w.services)
		}
	}
}
