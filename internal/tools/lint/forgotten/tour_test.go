package forgotten

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"coup/internal/version"
)

// Catches a stop of the tour whose function or file was renamed, and a tour that grows into an inventory.
func TestTheTourNamesExistingCode(t *testing.T) {
	text := pages(t)["docs/architecture.md"]
	assert.LessOrEqual(t, len(strings.Fields(text)), 1800)
	stops := regexp.MustCompile("`([\\w.]+)`\\s+in\\s+`([\\w/]+\\.go)`").FindAllStringSubmatch(text, -1)
	require.GreaterOrEqual(t, len(stops), 12)
	for _, stop := range stops {
		assert.Contains(t, functions(t, stop[2]), stop[1], "docs/architecture.md names it in %s", stop[2])
	}
	for _, word := range regexp.MustCompile("\\| `(\\w+)` in `([\\w/]+)`").FindAllStringSubmatch(text, -1) {
		found := false
		for _, code := range source(t, word[2]) {
			found = found || regexp.MustCompile(`(?m)^\s*(type )?`+word[1]+` `).MatchString(code)
		}
		assert.True(t, found, "docs/architecture.md names %s in %s", word[1], word[2])
	}
	for _, dir := range regexp.MustCompile("`(internal/[a-z/]+)`").FindAllStringSubmatch(text, -1) {
		assert.DirExists(t, filepath.Join(root, dir[1]))
	}
}

// functions returns the functions of a file, and its methods as Type.Method.
func functions(t *testing.T, path string) (names []string) {
	file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, path), nil, parser.SkipObjectResolution)
	require.NoError(t, err)
	for _, declaration := range file.Decls {
		f, ok := declaration.(*ast.FuncDecl)
		if !ok {
			continue
		}
		name := f.Name.Name
		if f.Recv != nil {
			name = strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*") + "." + name
		}
		names = append(names, name)
	}
	return names
}

// The package comments are the inventory of the repository.
func TestEveryPackageHasAComment(t *testing.T) {
	out, err := exec.Command("go", "list", "-f", "{{if and .GoFiles (not .Doc)}}{{.ImportPath}}{{end}}",
		version.Module+"/...").Output()
	require.NoError(t, err)
	require.Empty(t, strings.Fields(string(out)))
}
