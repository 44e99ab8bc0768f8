package mutants

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRefreshFollowsCommentsButNotCode(t *testing.T) {
	const patch = `rule: I1
detector: leaders

--- a/p.go
+++ b/p.go
@@ -1,5 +1,5 @@
 // old words
 func f() int {
 	// more old words
-	return 1 // one
+	return 2
 }
`
	const source = "package p\n\n// f returns\n// one.\nfunc f() int {\n\t// First.\n\t// Second.\n\treturn 1 // always\n}\n"
	root := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(root, "p.go"), []byte(source), 0o644))
	refreshed, err := Refresh(root, []byte(patch))
	require.NoError(t, err)
	m, err := parsePatch("m", refreshed)
	require.NoError(t, err)
	_, mutated, err := apply(root, m.files[0])
	require.NoError(t, err)
	require.Equal(t, strings.Replace(source, "1 // always", "2", 1), mutated)

	again, err := Refresh(root, refreshed)
	require.NoError(t, err)
	require.Equal(t, refreshed, again)

	_, err = Refresh(root, []byte(strings.Replace(patch, "return 1", "return 3", 1)))
	require.ErrorContains(t, err, "occurs 0 times")
}
