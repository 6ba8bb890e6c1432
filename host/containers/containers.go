// Package containers finds the container engines that use this machine's dfs mounts: Docker, Podman, containerd and
// Kubernetes.
//
// Uses reads only /proc. So it needs no engine's socket, and never waits for a mount. It skips what the caller may not read.
package containers

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"dfs/host/systemd"
	"dfs/internal/base/hostfile/mountinfo"
)

// Use is the use of one mount by one engine.
type Use struct {
	Engine string   // such as Docker
	Unit   string   // the engine's system service, or with Podman the container's; "" if it has none
	Dir    string   // the mount point
	Views  []string // the bind mounts of it on the host
	Writes bool     // a container, or the engine itself, can write to it
	// Followers are processes of containers that receive each new mount at Dir, through a volume above it.
	Followers []string
}

// The engines.
const Docker, Podman, Containerd, Kubernetes = "Docker", "Podman", "containerd", "Kubernetes"

// daemons names the engine of each program.
var daemons = map[string]string{"dockerd": Docker, "containerd": Containerd,
	"kubelet": Kubernetes, "k3s": Kubernetes, "k3s-server": Kubernetes, "k3s-agent": Kubernetes}

// dockerNamespace matches the arguments of a shim that Docker has started. With userns-remap, the namespace has ids.
var dockerNamespace = regexp.MustCompile(`-namespace\x00(plugins\.)?moby(-\d+\.\d+)?\x00`)

// process is a directory of /proc.
type process string

// read returns "" if the process has ended.
func (p process) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(string(p), name))
	return string(text)
}

func (p process) name() string { return strings.TrimSpace(p.read("comm")) }

func (p process) parent() process {
	_, rest, _ := strings.Cut(p.read("status"), "\nPPid:\t")
	pid, _, _ := strings.Cut(rest, "\n")
	return process(filepath.Join(filepath.Dir(string(p)), pid))
}

func (p process) unit() string { return systemd.ServiceIn(p.read("cgroup")) }

// hasFileBelow finds an engine's data root, in which the engine keeps its databases open.
func (p process) hasFileBelow(dirs []string) bool {
	links, _ := filepath.Glob(string(p) + "/fd/*") // the pattern is valid
	return slices.ContainsFunc(links, func(link string) bool {
		file, _ := os.Readlink(link)
		return slices.ContainsFunc(dirs, func(dir string) bool { return within(file, dir) })
	})
}

// Uses lists the uses of dfs mounts. proc is where procfs is mounted.
func Uses(proc string) (uses []Use) {
	host := table(mountinfo.Parse(process(proc + "/self").read("mountinfo")))
	mounts := host.dfsMounts()
	if len(mounts) == 0 {
		return nil
	}
	var processes []process
	units := map[string]string{}               // by the name of a daemon
	dirs, _ := filepath.Glob(proc + "/[0-9]*") // the pattern is valid
	for _, dir := range dirs {
		p := process(dir)
		processes = append(processes, p)
		if name := p.name(); daemons[name] != "" {
			units[name] = cmp.Or(units[name], p.unit())
		}
	}
	for _, p := range processes {
		engine, unit, isContainer := engineOf(p, units)
		if engine == "" {
			continue
		}
		guest := table(mountinfo.Parse(p.read("mountinfo")))
		for _, m := range mounts {
			use := Use{Engine: engine, Unit: unit, Dir: m.Point, Views: host.viewsOf(m)}
			var isUsed bool
			if isContainer {
				isUsed, use.Writes = guest.uses(host, m)
			} else if p.hasFileBelow(append([]string{m.Point}, use.Views...)) {
				isUsed, use.Writes = true, true
			}
			if isContainer && guest.receives(host.placeOf(m)) {
				isUsed, use.Writes = true, true
				use.Followers = []string{filepath.Base(string(p))}
			}
			if isUsed {
				uses = merge(uses, use)
			}
		}
	}
	return uses
}

// engineOf returns "" unless p is an engine's daemon, or the first process of a container. Other processes with a mount
// namespace of their own, such as services with PrivateTmp=, merely inherit the host's mounts.
func engineOf(p process, units map[string]string) (engine, unit string, isContainer bool) {
	if engine := daemons[p.name()]; engine != "" {
		if p.unit() != "" && p.unit() == units["dockerd"] { // dockerd may run a containerd of its own
			engine = Docker
		}
		return engine, p.unit(), false
	}
	switch parent := p.parent(); parent.name() {
	case "containerd-shim": // the kernel cuts containerd-shim-runc-v2 to this
		engine, unit = engineOfShim(parent, units)
	case "conmon":
		engine, unit = engineOfConmon(parent, units)
	}
	return engine, unit, engine != ""
}

func engineOfShim(shim process, units map[string]string) (engine, unit string) {
	switch arguments := shim.read("cmdline"); {
	case dockerNamespace.MatchString(arguments):
		return Docker, units["dockerd"]
	case strings.Contains(arguments, "-namespace\x00k8s.io\x00"):
		return Kubernetes, cmp.Or(units["kubelet"], shim.unit()) // k3s has both in one unit
	}
	return Containerd, shim.unit()
}

func engineOfConmon(conmon process, units map[string]string) (engine, unit string) {
	switch arguments := conmon.read("cmdline"); {
	case strings.Contains(arguments, "\x00--exec-process-spec\x00"): // a further command in a container
		return "", ""
	case strings.Contains(arguments, "\x00-n\x00k8s_"): // CRI-O
		return Kubernetes, units["kubelet"]
	case conmon.unit() == "podman.service": // the API's service, which containers outlive
		return Podman, ""
	}
	return Podman, conmon.unit()
}

// merge adds a use to that of the same service, or else to the list.
func merge(uses []Use, use Use) []Use {
	i := slices.IndexFunc(uses, func(u Use) bool {
		return u.Dir == use.Dir && u.Unit == use.Unit && (u.Unit != "" || u.Engine == use.Engine)
	})
	if i < 0 {
		return append(uses, use)
	}
	uses[i].Writes = uses[i].Writes || use.Writes
	uses[i].Followers = append(uses[i].Followers, use.Followers...)
	return uses
}
