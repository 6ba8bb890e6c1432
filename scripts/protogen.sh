#!/usr/bin/env bash
# Regenerates the Go code of the .proto files in the given directories. Needs protoc (Debian's protobuf-compiler).
#
#   scripts/protogen.sh internal/wire/blockpb
set -euo pipefail
cd "$(dirname "$0")/.."
[ $# -gt 0 ] || { echo "usage: scripts/protogen.sh DIRECTORY…" >&2; exit 2; }
command -v protoc >/dev/null || { echo "protoc is missing: apt install protobuf-compiler" >&2; exit 1; }

export GOBIN=$PWD/bin/protoc-plugins
[ -x "$GOBIN/protoc-gen-go" ] || go install google.golang.org/protobuf/cmd/protoc-gen-go
[ -x "$GOBIN/protoc-gen-go-grpc" ] || go install google.golang.org/grpc/cmd/protoc-gen-go-grpc@v1.6.2

for dir; do
	(cd "$dir" && PATH=$GOBIN:$PATH protoc --go_out=paths=source_relative:. --go-grpc_out=paths=source_relative:. ./*.proto)
done
