package blockstore

import (
	"bytes"
	stderrors "errors"
	"strings"
	"testing"

	"dfs/internal/base/errors"
)

func activation(f Features, checked WriterID) Command {
	return Command{Kind: CmdActivateFeatures, Value: uint64(f), Writer: checked}
}

func TestFeatureNames(t *testing.T) {
	for f, want := range map[Features]string{0: "none", 1<<63 | 1: "catalog, feature-63",
		knownFeatures: "catalog, snapshots, pool, quotas, parity, accounts, encryption, revival, one-box, public-links"} {
		if got := f.String(); got != want {
			t.Errorf("%#x is %q, want %q", uint64(f), got, want)
		}
	}
}

// Replicas of the first release ignore what a writer announces, so the announcement must leave no trace in the state.
func TestAnnouncementIsNotStored(t *testing.T) {
	silent, announced := newScript(t), newScript(t)
	silent.ok(Command{Kind: CmdOpenWriter, Token: Token{1}})
	announced.ok(Command{Kind: CmdOpenWriter, Token: Token{1}, Value: uint64(SupportedFeatures)})
	if got := announced.s.Encode(); !bytes.Equal(got, silent.s.Encode()) || got[4] != stateVersion {
		t.Fatalf("the announcement changed the encoding: %x", got)
	}
}

func TestActivationRacesWithWriter(t *testing.T) {
	p := newScript(t)
	checked := p.ok(Command{Kind: CmdOpenWriter, Token: Token{1}, Value: uint64(FeatureCatalog)}).Writer
	late := p.open(2)
	p.refused(errors.KindAgain, activation(FeatureCatalog, checked))
	p.ok(Command{Kind: CmdFenceWriter, Writer: late.Writer})
	p.ok(activation(FeatureCatalog, checked))
	p.refused(errors.KindTooNew, Command{Kind: CmdOpenWriter, Token: Token{3}})
	p.ok(Command{Kind: CmdOpenWriter, Token: Token{3}, Value: uint64(FeatureCatalog | 1<<40)})
	p.ok(activation(FeatureCatalog, checked)) // a retry
	if got := p.s.Features(); got != FeatureCatalog {
		t.Fatalf("active features: %v", got)
	}
}

func TestInactiveFeatureNamesTheRemedy(t *testing.T) {
	p := newScript(t)
	p.refused(errors.KindNotSupported, CatalogCommand(put("a", "1", 0)))
	if err := p.s.Require(FeatureSnapshots); err == nil || !strings.Contains(err.Error(), "dfs upgrade status") {
		t.Fatal(err)
	}
}

func TestUnknownFeatureStopsTheNode(t *testing.T) {
	cmd := activation(1<<40, 0)
	if err := cmd.Validate(); !errors.Is(err, errors.KindInvalid) {
		t.Errorf("Validate: %v", err)
	}
	if res, _ := NewState().Apply(1, cmd); !stderrors.Is(res.Err, ErrUndecodable) {
		t.Errorf("Apply: %v", res.Err)
	}
	s := NewState()
	s.features = 1 << 40
	if _, err := DecodeState(s.Encode()); !errors.Is(err, errors.KindTooNew) {
		t.Errorf("DecodeState: %v", err)
	}
}
