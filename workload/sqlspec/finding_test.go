package sqlspec

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a change that would break the known failures of users. Only add lines to the file.
func TestCodesKeepTheirSignatures(t *testing.T) {
	released, err := os.ReadFile("testdata/signatures.txt")
	require.NoError(t, err)
	lines := strings.Split(strings.TrimSpace(string(released)), "\n")
	require.Len(t, lines, len(signatures))
	for _, line := range lines {
		code, want, _ := strings.Cut(line, "\t")
		require.Equal(t, want, Finding{Code: Code(code), Subject: "SUBJECT", Detail: "any"}.Signature())
	}
}

func TestFindingsAreEncoded(t *testing.T) {
	all := Findings{{Code: AuditFailed, Subject: `a "secret"`, Damage: true}, {Code: MissedRow, Kind: Merge,
		Detail: "secret"}}
	require.Equal(t, all, DecodeFindings(all.Encode(strings.Clone)))
	require.NotContains(t, all.Encode(strings.NewReplacer("secret", "*").Replace), "secret")
	require.Nil(t, DecodeFindings(""))
}
