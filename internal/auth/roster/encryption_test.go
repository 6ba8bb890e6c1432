package roster

import (
	"reflect"
	"testing"

	"dfs/tests/support/golden"
)

func TestGoldenEncryption(t *testing.T) {
	r := &Roster{Cluster: "c", Sequence: 2, Encryption: &Encryption{Recovery: "age1", Manual: true,
		Passphrase: "age2", PassphraseIdentity: []byte("identity"), Plain: []string{"0123456789abcdef"}}}
	encoded, err := r.Encode()
	if err != nil {
		t.Fatal(err)
	}
	golden.Check(t, "roster-v2.hex", encoded)
	if got := r.WithoutTokens().Encryption; !reflect.DeepEqual(got, &Encryption{Recovery: "age1"}) {
		t.Errorf("a storage node gets %+v", got)
	}
}
