// Package wire holds what nodes and clients of different versions must agree on.
package wire

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	"dfs/internal/wire/accountpb"
	"dfs/internal/wire/blockpb"
	"dfs/internal/wire/checkpb"
	"dfs/internal/wire/clusterpb"
	"dfs/internal/wire/encryptionpb"
	"dfs/internal/wire/enrolpb"
	"dfs/internal/wire/errpb"
	"dfs/internal/wire/filepb"
	"dfs/internal/wire/jobpb"
	"dfs/internal/wire/linkpb"
	"dfs/internal/wire/lockpb"
	"dfs/internal/wire/maintenancepb"
	"dfs/internal/wire/poolpb"
	"dfs/internal/wire/quotapb"
	"dfs/internal/wire/sessionpb"
	"dfs/internal/wire/snapshotpb"
	"dfs/internal/wire/upgradepb"
	"dfs/internal/wire/watchpb"
	"dfs/internal/wire/webpb"
)

var files = []protoreflect.FileDescriptor{
	enrolpb.File_enrol_proto, watchpb.File_watch_proto, jobpb.File_job_proto, quotapb.File_quota_proto,
	blockpb.File_block_proto, blockpb.File_peer_proto, blockpb.File_admin_proto, clusterpb.File_cluster_proto,
	errpb.File_err_proto, filepb.File_file_proto, filepb.File_check_proto, lockpb.File_lock_proto,
	maintenancepb.File_maintenance_proto, webpb.File_web_proto, sessionpb.File_session_proto,
	upgradepb.File_upgrade_proto, snapshotpb.File_snapshot_proto, blockpb.File_diff_proto,
	poolpb.File_pool_proto, poolpb.File_pool_admin_proto, accountpb.File_account_proto,
	encryptionpb.File_encryption_proto, lockpb.File_feed_proto, linkpb.File_link_proto, checkpb.File_autocheck_proto,
}

// TestFieldsAreOnlyAdded: a node and a client of different versions understand each other as long as no
// field, method or value is removed, renumbered or given another type. To remove one that no supported release reads,
// reserve its number, and delete its line from the list.
func TestFieldsAreOnlyAdded(t *testing.T) {
	const path = "testdata/fields.txt"
	var now []string
	for _, f := range files {
		now = append(now, enums(f.Enums())...)
		now = append(now, fields(f.Messages())...)
		for i := range f.Services().Len() {
			methods := f.Services().Get(i).Methods()
			for j := range methods.Len() {
				m := methods.Get(j)
				now = append(now, fmt.Sprintf("%s(%s, stream %t) %s, stream %t", m.FullName(), m.Input().FullName(), m.IsStreamingClient(), m.Output().FullName(), m.IsStreamingServer()))
			}
		}
	}
	slices.Sort(now)
	if os.Getenv("DFS_GOLDEN") == "write" {
		if err := os.WriteFile(path, []byte(strings.Join(now, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	kept := strings.Split(strings.TrimSpace(string(text)), "\n")
	for _, line := range kept {
		if !slices.Contains(now, line) {
			t.Errorf("older versions rely on %q", line)
		}
	}
	for _, line := range now {
		if !slices.Contains(kept, line) {
			t.Errorf("%q is new: DFS_GOLDEN=write go test ./internal/wire adds it to %s", line, path)
		}
	}
}

func enums(list protoreflect.EnumDescriptors) (out []string) {
	for i := range list.Len() {
		values := list.Get(i).Values()
		for j := range values.Len() {
			out = append(out, fmt.Sprintf("%s %d %s", list.Get(i).FullName(), values.Get(j).Number(), values.Get(j).Name()))
		}
	}
	return out
}

func fields(list protoreflect.MessageDescriptors) (out []string) {
	for i := range list.Len() {
		m := list.Get(i)
		for j := range m.Fields().Len() {
			f := m.Fields().Get(j)
			typ := f.Kind().String()
			if f.Message() != nil {
				typ = string(f.Message().FullName())
			}
			out = append(out, fmt.Sprintf("%s %d %s %s %s", m.FullName(), f.Number(), f.Cardinality(), typ, f.Name()))
		}
		out = append(out, enums(m.Enums())...)
		out = append(out, fields(m.Messages())...)
	}
	return out
}
