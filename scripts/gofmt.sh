#!/usr/bin/env bash
# Fails if gofmt would change a file: scripts/gofmt.sh GO
set -euo pipefail
cd "$(dirname "$0")/.."
unformatted=$("$("$1" env GOROOT)/bin/gofmt" -l $(git ls-files '*.go'))
[ -z "$unformatted" ] || { echo "gofmt: $unformatted"; exit 1; }
