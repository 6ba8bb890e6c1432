package vault

import (
	"testing"

	"dfs/internal/base/hostfile/fscrypt"
	"dfs/internal/base/hostfile/jsonfile"
	"dfs/tests/support/golden"
)

func TestGoldenWrap(t *testing.T) {
	content, err := jsonfile.Encode(wrapMagic, wrapVersion, wrap{Public: "age1", Identity: []byte("identity"),
		KeyID: fscrypt.Key{1}.ID().String(), Key: []byte("key")})
	must(t, err)
	golden.Check(t, "wrap-v1.hex", content)

	content, err = jsonfile.Encode(wrapMagic, wrapVersion, wrap{Public: "age2", Made: 7,
		KeyID: fscrypt.Key{1}.ID().String(), Key: []byte("key"), Replaced: []string{"age1"}})
	must(t, err)
	golden.Check(t, "wrap-v1-dated.hex", content)
}
