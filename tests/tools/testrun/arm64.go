package main

import (
	"go/ast"
	"runtime"
	"slices"
	"strings"

	"dfs/tests/support/tier"
)

// crossFlags are those of scripts/lint.sh, so that both use the same compiled packages.
const crossFlags = "-gcflags=all=-l -dwarf=false"

// wholeOnArm64 are the packages whose other tests run on arm64 too. They depend on the processor or on its page size.
var wholeOnArm64 = []string{"dfs/pool/stripe", "dfs/internal/base/pagemem"}

// tooSlowUnderQemu leaves out a test that would take as long as all the others.
const tooSlowUnderQemu = "-skip=^TestTheParityOfEverySlotDecodes$"

func planArm64(packages []testPackage, _ bool) []stage {
	return []stage{{title: "the golden files and parity on arm64", jobs: arm64Jobs(packages)}}
}

// arm64Jobs returns the jobs that check under qemu that arm64 writes and reads the same bytes as this machine. They vet
// their packages too.
func arm64Jobs(packages []testPackage) []job {
	isWhole := func(p testPackage) bool { return slices.Contains(wholeOnArm64, p.ImportPath) }
	hasGolden := func(p testPackage) bool { return len(p.golden) > 0 && !p.isSuite() && !isWhole(p) }
	var golden []string
	for _, p := range packages {
		if hasGolden(p) {
			golden = append(golden, p.golden...)
		}
	}
	jobs := []job{
		arm64Job(importPaths(packages, rootModule, hasGolden), only(golden...)),
		arm64Job(importPaths(packages, rootModule, isWhole), tooSlowUnderQemu),
	}
	return slices.DeleteFunc(jobs, func(j job) bool { return len(j.packages) == 0 })
}

func arm64Job(packages []string, flags ...string) job {
	flags = slices.Concat(uncached(packagesAtOnce), []string{"-short", "-vet=all", crossFlags}, flags)
	if runtime.GOARCH != "arm64" {
		flags = append(flags, "-exec=qemu-aarch64")
	}
	// A Raspberry Pi 5 has pages of 16 KiB. qemu 9 and newer ignore that variable.
	env := []string{inTier(tier.ShortRun), "GOARCH=arm64", "QEMU_PAGESIZE=16384"}
	return job{module: rootModule, packages: packages, flags: flags, env: env}
}

// usesGoldenFile reports whether a test's name, or a name or a string in its body, has the word "golden".
func usesGoldenFile(test *ast.FuncDecl) bool {
	for node := range ast.Preorder(test) {
		var text string
		switch node := node.(type) {
		case *ast.Ident:
			text = node.Name
		case *ast.BasicLit:
			text = node.Value
		}
		if strings.Contains(strings.ToLower(text), "golden") {
			return true
		}
	}
	return false
}
