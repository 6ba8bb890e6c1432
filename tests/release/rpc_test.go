package release

import (
	"context"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/emptypb"

	"dfs/internal/base/errors"
	"dfs/internal/client/config"
	"dfs/internal/net/rpcerr"
	"dfs/tests/harness"
)

// TestRPCsAreServed sends an empty request to each declared method. Any reply but "unimplemented" will do.
func TestRPCsAreServed(t *testing.T) {
	methods := declaredMethods(t)
	t.Parallel()
	t.Run("plain", func(t *testing.T) {
		c := startWith(t, harness.Binary(t), 1)
		needsTLS := func(method string) bool {
			return strings.HasPrefix(method, "/dfs.enrol.") || strings.HasPrefix(method, "/dfs.encryption.")
		}
		checkServed(t, slices.DeleteFunc(slices.Clone(methods), needsTLS), c.Nodes[0].Process(), c.Addresses())
	})
	t.Run("TLS", func(t *testing.T) {
		s, address := newSite(t, harness.Binary(t)), harness.FreeAddress(t)
		s.found(address)
		target, err := config.Resolve(s.path(siteNodes[0]), nil)
		must(t, err)
		checkServed(t, methods, s.processes[0], address, grpc.WithContextDialer(target.Dial))
	})
}

func checkServed(t *testing.T, methods []string, node *harness.Process, address string, options ...grpc.DialOption) {
	t.Helper()
	conn, err := grpc.NewClient(address, append(options, grpc.WithTransportCredentials(insecure.NewCredentials()))...)
	must(t, err)
	defer func() { must(t, conn.Close()) }()
	// gRPC's code would not tell a missing method from one that refuses, for example for lack of a pool.
	missing := func(method string, wait time.Duration) bool {
		ctx, cancel := context.WithTimeout(t.Context(), wait)
		defer cancel()
		err := conn.Invoke(ctx, method, &emptypb.Empty{}, &emptypb.Empty{})
		return errors.Is(rpcerr.FromStatus(err), errors.KindNotImpl)
	}
	if !missing("/dfs.block.v1.Admin/NoSuchMethod", time.Minute) {
		t.Fatal("an unknown method counts as served")
	}
	for _, method := range methods {
		if missing(method, 2*time.Second) {
			t.Errorf("a node does not serve %s", method)
		}
	}
	if node.Exited() {
		t.Error("an empty request ended the node")
	}
}

// declaredMethods lists the full names of this build's RPCs.
func declaredMethods(t *testing.T) (methods []string) {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(root, "internal/wire/*/*.pb.go"))
	must(t, err)
	for _, path := range paths {
		file := descriptorIn(t, path)
		for _, s := range file.GetService() {
			for _, m := range s.GetMethod() {
				methods = append(methods, fmt.Sprintf("/%s.%s/%s", file.GetPackage(), s.GetName(), m.GetName()))
			}
		}
	}
	if len(methods) == 0 {
		t.Fatal("found no RPC")
	}
	return methods
}

// descriptorIn decodes the descriptor that protoc-gen-go embeds in a file. It is empty for a file of gRPC stubs.
func descriptorIn(t *testing.T, path string) *descriptorpb.FileDescriptorProto {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
	must(t, err)
	var raw []byte
	for node := range ast.Preorder(file) {
		spec, ok := node.(*ast.ValueSpec)
		if !ok || !strings.HasSuffix(spec.Names[0].Name, "_rawDesc") {
			continue
		}
		for part := range ast.Preorder(spec) {
			if literal, ok := part.(*ast.BasicLit); ok {
				text, err := strconv.Unquote(literal.Value)
				must(t, err)
				raw = append(raw, text...)
			}
		}
	}
	var descriptor descriptorpb.FileDescriptorProto
	must(t, proto.Unmarshal(raw, &descriptor))
	return &descriptor
}
