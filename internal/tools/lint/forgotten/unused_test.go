package forgotten

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// unused returns the unexported variables, functions and types of the package in a directory that are declared but
// never referenced. References from a type's own methods and from tests do not count.
func unused(dir string) (names []string, err error) {
	files, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		return nil, err
	}
	declared, used := map[string]bool{}, map[string]bool{}
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for _, d := range file.Decls {
			for owner, part := range parts(d) {
				if owner.declares {
					declared[owner.name] = true
				}
				ast.Inspect(part, func(n ast.Node) bool {
					if id, ok := n.(*ast.Ident); ok && id.Name != owner.name {
						used[id.Name] = true
					}
					return true
				})
			}
		}
	}
	for name := range declared {
		if !used[name] && !ast.IsExported(name) && !slices.Contains([]string{"_", "main", "init"}, name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, nil
}

// An owner is the name that a part of a declaration belongs to.
type owner struct {
	name     string
	declares bool // false for a method
}

// parts returns the names in a declaration, each with the code that belongs to it.
func parts(d ast.Decl) map[owner]ast.Node {
	all := map[owner]ast.Node{}
	switch d := d.(type) {
	case *ast.FuncDecl:
		if d.Recv == nil {
			all[owner{d.Name.Name, true}] = d
			break
		}
		var of *ast.Ident // the first name in the receiver's type
		ast.Inspect(d.Recv.List[0].Type, func(n ast.Node) bool {
			if id, ok := n.(*ast.Ident); ok && of == nil {
				of = id
			}
			return of == nil
		})
		all[owner{of.Name, false}] = d
	case *ast.GenDecl:
		for _, s := range d.Specs {
			switch s := s.(type) {
			case *ast.TypeSpec:
				all[owner{s.Name.Name, true}] = s
			case *ast.ValueSpec:
				for _, n := range s.Names {
					all[owner{n.Name, d.Tok == token.VAR}] = s
				}
			}
		}
	}
	return all
}
func TestUnused(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"table.go": `package p
var faults = []fault{kill, *new(fault)}
func Every() []fault { return faults }
type fault struct{ do func() }
func (f fault) Do() { f.do() }`,
		"kill.go": `package p
var kill = fault{do: killing}
func killing() {}`,
		"new.go": `package p
var pause = fault{do: pausing}
func pausing() { pausing() }
type forgotten[T any] struct{}
func (f *forgotten[T]) Do() { *f = forgotten[T]{} }`,
		"new_test.go": `package p
var _ = pause`,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	names, err := unused(dir)
	require.NoError(t, err)
	require.Equal(t, []string{"forgotten", "pause"}, names)
}
