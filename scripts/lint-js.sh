#!/usr/bin/env bash
# Lints the JavaScript of the share's page and of the console with Biome, and checks its JSDoc types with TypeScript.
# lint/ has the tools' versions and configurations. It needs Node.js 26 or later, and npm.
set -euo pipefail
cd "$(dirname "$0")/.."
sources=(share/davd/page/*.js node/observe/console/page/*.js node/observe/console/*.d.ts) # as in lint/tsconfig.json

# The tools stay out of the source tree, where they would belong to root after sudo.
tools=${XDG_CACHE_HOME:-$HOME/.cache}/dfs-tools/lint-js
if ! cmp -s lint/package-lock.json "$tools/installed"; then
	mkdir -p "$tools"
	rm -f "$tools/installed"
	cp lint/package.json lint/package-lock.json "$tools"
	npm ci --prefix "$tools" --include=dev --ignore-scripts --no-audit --no-fund --no-update-notifier --loglevel=error
	cp lint/package-lock.json "$tools/installed"
fi

failed=0
"$tools/node_modules/.bin/biome" lint --config-path lint --error-on-warnings "${sources[@]}" || failed=1
"$tools/node_modules/.bin/tsc" --project lint || failed=1
# Neither tool refuses these ways around the type check.
if grep -nE '@ts-(ignore|nocheck|expect-error)|@(type|typedef|param|returns) \{([^{}]*\{[^{}]*\})*[^}]*\bany\b|\{\*\}' "${sources[@]}"; then
	echo "lint: give these a precise type"
	failed=1
fi
exit $failed
