package wizard

import (
	"context"
	"os/exec"
	"slices"
	"strings"
	"time"

	"dfs/host/containers"
)

// This file finds out whether a tie would harm a service.

// surveyWait bounds a survey, which follows symbolic links into file systems that may hang.
const surveyWait = 10 * time.Second

// workload is what a service serves. The zero value says that setup has not found out.
type workload struct {
	usesMount      bool
	isEmpty        bool // it has no containers, or no shares
	isKnown        bool
	hasLiveRestore bool
}

// propose says yes unless a tie may stop containers or shares that have nothing to do with dfs.
func (l workload) propose(s service) (answer, reason string) {
	things := map[string]string{docker: "containers", samba: "shares"}[s.title]
	switch {
	case l.usesMount:
		return "yes", "keeps files in dfs"
	case !l.isKnown:
		return "no", "is installed, but setup cannot list its " + things
	case l.isEmpty:
		return "yes", "has no " + things + " yet"
	}
	return "no", "has " + things + ", and none of them uses dfs"
}

func (w *wizard) survey(ctx context.Context, s service) workload {
	ctx, cancel := context.WithTimeout(ctx, surveyWait)
	defer cancel()
	dir, socket, found := w.mountDir(), w.dockerSocket, make(chan workload, 1)
	go func() {
		if s.title == docker {
			found <- surveyDocker(ctx, s.unit, socket, dir)
		} else {
			found <- surveySamba(ctx, dir)
		}
	}()
	select {
	case l := <-found:
		return l
	case <-ctx.Done():
		return workload{}
	}
}

func anyInside(paths []string, dir string) bool {
	return slices.ContainsFunc(paths, func(path string) bool { return strings.HasPrefix(path, "/") && isInside(path, dir) })
}

// surveyDocker also looks at the running containers, which may reach the mount through a bind mount or a named volume.
func surveyDocker(ctx context.Context, unit, socket, dir string) workload {
	state, err := containers.AskDocker(ctx, unit, socket)
	paths := []string{state.DockerRootDir}
	for _, container := range state.Containers {
		for _, volume := range container.Mounts {
			paths = append(paths, volume.Source)
		}
	}
	isOnMount := func(u containers.Use) bool { return u.Unit == unit+".service" && u.Dir == dir }
	return workload{isKnown: err == nil, isEmpty: len(state.Containers) == 0, hasLiveRestore: state.LiveRestoreEnabled,
		usesMount: anyInside(paths, dir) || slices.ContainsFunc(containers.Uses("/proc"), isOnMount)}
}

// surveySamba does not count the stock shares: those for printing, and [homes] while Samba has no users.
func surveySamba(ctx context.Context, dir string) workload {
	settings, settingsErr := exec.CommandContext(ctx, "testparm", "--suppress-prompt").Output()
	users, usersErr := exec.CommandContext(ctx, "pdbedit", "--list").Output()
	ofUsers, _ := exec.CommandContext(ctx, "net", "usershare", "info", "--long").Output() // it fails if they are turned off
	var section string
	var paths []string
	hasShares := false
	for line := range strings.Lines(string(settings) + string(ofUsers)) {
		key, value, _ := strings.Cut(line, "=")
		key = strings.ToLower(strings.TrimSpace(key))
		if strings.HasPrefix(key, "[") {
			section = key
		}
		switch {
		case section == "[printers]", section == "[print$]":
		case key == "path":
			hasShares = true
			paths = append(paths, strings.TrimSpace(value))
		case key == "[homes]" && len(users) > 0:
			hasShares = true
		}
	}
	return workload{isKnown: settingsErr == nil && usersErr == nil, isEmpty: !hasShares, usesMount: anyInside(paths, dir)}
}
