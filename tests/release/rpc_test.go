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

// releasedRPCs returns the facts of all releases.
func releasedRPCs(t *testing.T) (facts []string) {
	t.Helper()
	for _, r := range harness.Releases {
		facts = append(facts, recorded(t, r.Version+"/rpc.txt", func() []string { return rpcFacts(t, r.Source(t)) })...)
	}
	slices.Sort(facts)
	return slices.Compact(facts)
}

func TestRPCs(t *testing.T) { checkKept(t, releasedRPCs(t), rpcFacts(t, root)) }

// TestRPCsAreServed sends an empty request to each released method. Any reply but "unimplemented" will do.
func TestRPCsAreServed(t *testing.T) {
	released := releasedRPCs(t)
	t.Parallel()
	t.Run("plain", func(t *testing.T) {
		c := startWith(t, harness.Binary(t), 1)
		needsTLS := func(fact string) bool {
			return strings.HasPrefix(fact, "/dfs.enrol.") || strings.HasPrefix(fact, "/dfs.encryption.")
		}
		checkServed(t, slices.DeleteFunc(slices.Clone(released), needsTLS), c.Nodes[0].Process(), c.Addresses())
	})
	t.Run("TLS", func(t *testing.T) {
		s, address := newSite(t, harness.Binary(t)), harness.FreeAddress(t)
		s.found(address)
		target, err := config.Resolve(s.path(siteNodes[0]), nil)
		must(t, err)
		checkServed(t, released, s.processes[0], address, grpc.WithContextDialer(target.Dial))
	})
}

func checkServed(t *testing.T, released []string, node *harness.Process, address string, options ...grpc.DialOption) {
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
	for _, fact := range released {
		if method, _, isRPC := strings.Cut(fact, ": rpc "); isRPC && missing(method, 2*time.Second) {
			t.Errorf("a node no longer serves %s", method)
		}
	}
	if node.Exited() {
		t.Error("an empty request ended the node")
	}
}

// rpcFacts lists the methods, message fields and enum values of the source tree in dir.
func rpcFacts(t *testing.T, dir string) (facts []string) {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, "internal/wire/*/*.pb.go"))
	must(t, err)
	for _, path := range paths {
		file := descriptorIn(t, path)
		for _, s := range file.GetService() {
			for _, m := range s.GetMethod() {
				stream := map[bool]string{true: "stream "}
				facts = append(facts, fmt.Sprintf("/%s.%s/%s: rpc (%s%s) returns (%s%s)", file.GetPackage(), s.GetName(),
					m.GetName(), stream[m.GetClientStreaming()], m.GetInputType(), stream[m.GetServerStreaming()], m.GetOutputType()))
			}
		}
		facts = append(facts, messageFacts(file.GetPackage(), file.GetMessageType(), file.GetEnumType())...)
	}
	return facts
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

func messageFacts(scope string, messages []*descriptorpb.DescriptorProto, enums []*descriptorpb.EnumDescriptorProto) []string {
	var facts []string
	for _, e := range enums {
		for _, v := range e.GetValue() {
			facts = append(facts, fmt.Sprintf("%s.%s %d: %s", scope, e.GetName(), v.GetNumber(), v.GetName()))
		}
	}
	for _, m := range messages {
		name := scope + "." + m.GetName()
		for _, f := range m.GetField() {
			kind := strings.ToLower(strings.TrimPrefix(f.GetType().String(), "TYPE_")) + f.GetTypeName()
			if f.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REPEATED {
				kind = "repeated " + kind
			}
			if f.OneofIndex != nil {
				kind = "oneof " + kind
			}
			facts = append(facts, fmt.Sprintf("%s %d: %s %s", name, f.GetNumber(), kind, f.GetName()))
		}
		facts = append(facts, messageFacts(name, m.GetNestedType(), m.GetEnumType())...)
	}
	return facts
}
