# dfs: see README.md. Every target installs what it needs on Debian or Ubuntu.
SHELL := /bin/bash
.SHELLFLAGS := -o pipefail -c
.DEFAULT_GOAL := build
DIR ?= $(CURDIR)/mnt
DEMO := $(CURDIR)/.demo
BIN := $(CURDIR)/bin/dfs
DIST := $(CURDIR)/dist
ARCHS := amd64 arm64
VERSION := $(shell packaging/version.sh)
BUILDFLAGS := -trimpath
BUILD = build $(BUILDFLAGS) -ldflags "$(LINKFLAGS) -X dfs/internal/base/version.linked=$(VERSION)"
PKG ?=
# Only the command line sets this: some shells export a variable of that name.
GROUP :=
# Nothing here is C. Only the race detector needs cgo.
export CGO_ENABLED := 0
# scripts/setup.sh chooses the toolchain, so an installed one works without a download.
export GOTOOLCHAIN := local

.PHONY: build install uninstall deb demo demo-mount demo-stop demo-clean
.PHONY: test test-long test-arm64 test-vm test-boxes check race lint bench bench-boxes bench-peers bench-docs bench-report soak soak-year repeat spec errcover clean

build: ## build bin/dfs
	@set -e; go=$$(scripts/setup.sh build | tail -n 1); \
	[ -x "$(BIN)" ] || echo "building dfs: the first time this takes a minute or two" >&2; \
	"$$go" $(BUILD) -o "$(BIN)" ./cmd/dfs

install: build ## the binary, mount helpers, systemd units, man pages, completions and the manual (PREFIX=/usr/local, DESTDIR=)
	@packaging/install.sh install "$(BIN)"

uninstall: ## remove them again; configuration, keys and data stay
	@packaging/install.sh uninstall

# Stack traces and profiles do not need the symbols that -s strips.
deb: LINKFLAGS := -s
deb: build ## Debian packages in dist/ (ARCHS="amd64 arm64")
	@set -e; go=$$(scripts/setup.sh deb | tail -n 1); \
	for arch in $(ARCHS); do \
		binary="$(BIN)"; \
		if [ $$arch != "$$("$$go" env GOHOSTARCH)" ]; then \
			binary="$(BIN)-$$arch"; GOARCH=$$arch "$$go" $(BUILD) -o "$$binary" ./cmd/dfs; \
		fi; \
		packaging/deb.sh "$(DIST)" $$arch "$$binary" "$(BIN)"; \
	done

demo: build ## three nodes on this machine, a mount at mnt/ (DIR= overrides), and a login for the browser
	@"$(BIN)" dev --background --shares --data "$(DEMO)" "$(DIR)"

demo-mount: build ## one more mount of the demo: make demo-mount DIR=/some/dir
	@[ "$(DIR)" != "$(CURDIR)/mnt" ] || { echo "say where: make demo-mount DIR=/some/dir"; exit 2; }
	@"$(BIN)" dev mount --data "$(DEMO)" "$(DIR)"

demo-stop: ## unmount and stop everything the demo started
	@[ -x "$(BIN)" ] || [ ! -e "$(DEMO)" ] || $(MAKE) --no-print-directory build # what runs is not stopped by make clean
	@[ ! -x "$(BIN)" ] || "$(BIN)" dev stop --data "$(DEMO)"

demo-clean: demo-stop ## and remove its data
	@rm -rf "$(DEMO)"; echo "the data is removed: $(DEMO)"

test: ## the core: the layers, the pool, mounts, a partition and a crash (ALL=1 for all short tests, PKG=./wal/... for those of some packages)
	@exec scripts/test.sh short $(PKG)

test-long: ## the rest: the other short tests, lint, the race detector, arm64, real servers, the releases and further seeds (long tests take turns; ALL=1 for all, PKG= for all of some packages, GROUP=0 for one group alone)
	@DFS_GROUP="$(GROUP)" exec scripts/test.sh long $(PKG)

test-arm64: ## the tests of golden files and of parity for arm64, under qemu
	@exec scripts/test.sh arm64

test-vm: ## the package on Debian 12's kernel and systemd, under qemu (STEPS="coherence service"); not part of CI
	@set -e; go=$$(scripts/setup.sh vm | tail -n 1); tests/vm/run.sh "$$go"

test-boxes: ## the package on three boxes and a desktop, under systemd-nspawn (STEPS="reboot disk reinstall"); not part of CI
	@set -e; scripts/setup.sh boxes >/dev/null; tests/boxes/run.sh

check: ## gofmt, and the quick unit tests of what has changed; needs no root
	@exec scripts/test.sh check

race: ## the concurrent packages under the race detector
	@exec scripts/test.sh race

lint: ## gofmt, golangci-lint, go vet and a build for arm64, and the lint and types of the JavaScript
	@set -e; go=$$(scripts/setup.sh lint | tail -n 1); scripts/lint.sh "$$go"

# The benchmarks take RUN=stat,sharing to choose rows, ROUNDS=3, and further flags in BENCHFLAGS.
ROUNDS ?= 3
BENCH = "$$go" -C bench run . -dfs "$(BIN)" -rounds $(ROUNDS) $(BENCHFLAGS)
FIGURES := $(CURDIR)/docs/reference/performance.json
ALL_SYSTEMS := box,mergerfs,pool,moosefs,glusterfs,E

bench: RUN ?= speed,sharing,cpu,tools,scale,watch,away,link,undo,undofew,lostfiles,salvage,far
bench: build ## measure dfs and its baselines (RUN=scenarios for the other figures of the docs)
	@set -e; $(if $(findstring far,$(RUN)),scripts/setup.sh peers >/dev/null;) go=$$(scripts/setup.sh long | tail -n 1); \
	$(BENCH) -run "$(RUN)" -systems dfs,tls,dfs-0.5ms,L,E,raft

bench-peers: RUN ?= speed,sharing,databases,farqueue
bench-peers: SYSTEMS ?= dfs,pool,parity,box,L,E,raft,moosefs,glusterfs,mergerfs
bench-peers: build ## the same and databases, beside MooseFS, GlusterFS and mergerfs, which it installs (SYSTEMS=box,mergerfs)
	@set -e; scripts/setup.sh peers >/dev/null; go=$$(scripts/setup.sh long | tail -n 1); \
	$(BENCH) -run "$(RUN)" -systems "$(SYSTEMS)"

BOXES ?= all
bench-boxes: ROUNDS = 1
bench-boxes: build ## dfs with TLS beside MooseFS, on boxes with their own links and disks (BOXES=pool-3,moosefs-3 RUN=one,three; BOXES=encryption)
	@set -e; scripts/setup.sh peers >/dev/null; go=$$(scripts/setup.sh long | tail -n 1); $(BENCH) -boxes "$(BOXES)" -run "$(RUN)"

# A missed target fails a run of the benchmark, but belongs in the report.
bench-docs: RUN ?= speed,sharing,databases
bench-docs: build ## measure all systems into docs/reference/performance.json, then bench-report (BEFORE= the last release's binary, for writecpu and readcpu)
	@set -e; scripts/setup.sh peers >/dev/null; go=$$(scripts/setup.sh long | tail -n 1); \
	$(BENCH) -json "$(FIGURES)" -run "$(RUN)" -systems $(ALL_SYSTEMS) || true; \
	$(BENCH) -json "$(CURDIR)/docs/reference/performance-boxes.json" -boxes all -rounds 1 || true; \
	$(BENCH) -json "$(CURDIR)/docs/reference/performance-boxes.json" -boxes encryption -rounds 1 || true; \
	[ -z "$(BEFORE)" ] || $(BENCH) -json "$(FIGURES)" -run cpu -systems pool,before-pool -before "$(abspath $(BEFORE))" || true
	@$(MAKE) --no-print-directory bench-report

bench-report: ## rewrite the tables and plots of docs/reference/performance.md from docs/reference/performance.json
	@set -e; go=$$(scripts/setup.sh check | tail -n 1); "$$go" -C bench run . -json "$(FIGURES)" -report "$(CURDIR)/docs/reference/performance.md"

soak: ## the long forms of the tests in about MINUTES=30, from where the last run ended (WORLDS=1 clusters under faults side by side); counts add up in out/soak-results.json
	@set -e; go=$$(scripts/setup.sh long | tail -n 1); scripts/soak.sh "$$go" $${MINUTES:-30} $${WORLDS:-1}

soak-year: ## a year in the life of a nearly full cluster, for MINUTES=25 with parity and as long with copies (DFS_SEED= replays); logs of a failure go to out/soak-logs
	@set -e; go=$$(scripts/setup.sh long | tail -n 1); \
	export PATH="$$(dirname "$$go"):$$PATH" DFS_SOAK_MINUTES=$${MINUTES:-25} DFS_LOGS="$${DFS_LOGS:-$(CURDIR)/out/soak-logs}"; \
	for day in $${DFS_PARITY_DAY:-13 never}; do DFS_PARITY_DAY=$$day "$$go" test -count=1 -v -timeout 0 -run . ./tests/year; done

repeat: ## the fault and concurrency packages TIMES=20 times in a row (JOBS=5 of them side by side), each round noted in out/repeats.txt
	@set -e; go=$$(scripts/setup.sh long | tail -n 1); scripts/repeat.sh "$$go" $${TIMES:-20} $${JOBS:-5}

spec: ## models of leases, locks, the pool and the standby, checked exhaustively (spec/README.md)
	@set -e; scripts/setup.sh spec >/dev/null; for model in standby standby_wait pool reclaim absence lease; do spec/check.sh $$model; done

errcover: ## which errors of the storage packages no test has produced
	@set -e; go=$$(scripts/setup.sh long | tail -n 1); scripts/errcover.sh "$$go"

clean:
	rm -rf bin dist
