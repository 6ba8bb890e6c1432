package main

import (
	"io"
	"strings"
	"testing"

	"dfs/admin"
)

func TestEncryptionSummary(t *testing.T) {
	store, disk := admin.Directory{Encryption: "encrypted"}, admin.Directory{Disk: "3fa9", Encryption: "encrypted"}
	for want, e := range map[string]admin.Encryption{
		"encryption is enabled":                                                         {Directories: []admin.Directory{store, {}}},
		"encrypted at rest":                                                             {Directories: []admin.Directory{store}},
		"encrypted at rest; the members unlock each other":                              {Mode: admin.ModePeers, Directories: []admin.Directory{store, store}},
		"encrypted at rest; after a power cut, it needs dfs unlock":                     {Mode: admin.ModePeers, Directories: []admin.Directory{store, disk}},
		"encrypted at rest, in part not by dfs; after a power cut, it needs dfs unlock": {Mode: admin.ModeManual, Directories: []admin.Directory{store, {Encryption: "admitted"}}},
		"encryption is enabled, but the conversion is not finished":                     {Mode: admin.ModePeers, Directories: []admin.Directory{store, {Encryption: "plain"}}},
	} {
		if got := encryptionSummary(&e); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestEncryptionStatusRepeatsOnlyItsOwnWarnings(t *testing.T) {
	s := &admin.Status{Verdict: admin.Degraded,
		Faults:   []admin.Warning{{Node: "a", Subject: "3fa9", Cause: "locked disk"}, {Node: "b", Cause: "silent"}},
		Warnings: []admin.Warning{{Kind: admin.WarnSlowDisk, Cause: "slow"}, {Kind: admin.WarnWrap, Cause: "old wrap"}},
		Encryption: &admin.Encryption{Recovery: "age1", Directories: []admin.Directory{{Node: "b", Recovery: "age1"},
			{Node: "a", Disk: "3fa9", Path: "/my\ndisk", Encryption: "encrypted", State: "locked", Recovery: "age1"}}}}
	var out strings.Builder
	o := &operator{out: &out, progress: newStepLine(io.Discard)}
	o.printEncryption(encryptionReportOf(s))
	if text := out.String(); !strings.HasSuffix(text, "no leader\nwarning: locked disk. Next: \nwarning: old wrap. Next: \n") ||
		strings.Contains(text, "\ndisk") {
		t.Errorf("got:\n%s", text)
	}
}

// The operator destroys the old recovery key once there is no warning.
func TestEncryptionStatusWarnsOfUnconfirmedRecoveryKeys(t *testing.T) {
	for _, test := range []struct {
		directory admin.Directory
		want      string // "" for no warning
	}{
		{admin.Directory{Node: "c"}, "the store of node c"},
		{admin.Directory{Address: "c:1", Encryption: "encrypted", State: "locked"}, "the store of node c:1"},
		{admin.Directory{Node: "c", Disk: "3fa9"}, "disk 3fa9 of node c"},
		{admin.Directory{Node: "c", Disk: "3fa9", Encryption: "encrypted", Recovery: "age1old"}, "disk 3fa9 of node c"},
		{admin.Directory{Node: "c", Disk: "3fa9", Encryption: "encrypted", Recovery: "age1new"}, ""},
		{admin.Directory{Node: "c", Encryption: "encrypted", State: "unlocked"}, ""}, // dfs status has that warning
		{admin.Directory{Node: "c", Encryption: "plain"}, ""},
		{admin.Directory{Node: "c", Encryption: "admitted"}, ""},
	} {
		e := &admin.Encryption{Recovery: "age1new", Directories: []admin.Directory{test.directory}}
		got := encryptionReportOf(&admin.Status{Verdict: admin.Degraded, Encryption: e}).Warnings
		if (len(got) == 0) != (test.want == "") || len(got) > 0 && !strings.HasSuffix(got[0].Cause, test.want) {
			t.Errorf("%+v: got %v, want %q", test.directory, got, test.want)
		}
	}
}

func TestEncryptionStatusWarnsOfUnlistedDisks(t *testing.T) {
	e := &admin.Encryption{DisksUnknown: true}
	got := encryptionReportOf(&admin.Status{Verdict: admin.Healthy, Encryption: e}).Warnings
	if len(got) != 1 || !strings.Contains(got[0].Cause, "pool disks") || encryptionSummary(e) != "encryption is enabled" {
		t.Errorf("got %v, and %q", got, encryptionSummary(e))
	}
}
