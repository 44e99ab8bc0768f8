//go:build linux

package manual

import (
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const packagesPage = "docs/reference/go-packages.md"

var (
	goBlock = regexp.MustCompile("(?ms)^ *```go(?: file=\\S+)?\n(.*?)^ *```$")
	// goName matches a code span that starts with package.Name, Type.Member or package.Type.Member.
	goName = regexp.MustCompile("`(\\w+)\\.([A-Z]\\w*)(?:\\.([A-Z]\\w*))?[`({]")

	// fragmentImports lists the standard packages that a block of code may use without importing them.
	fragmentImports = []string{"context", "crypto/sha256", "encoding/hex", "fmt", "maps", "slices", "sync", "testing",
		"time"}
	// readersCode has the declarations that a page leaves to its reader.
	readersCode = map[string]string{
		"docs/guides/simulate.md": "var perform func(context.Context, string, workload.Op) (history.Value, error)",
		"docs/guides/your-system.md": "type Store struct { mu sync.Mutex; applied uint64; " +
			"values map[string]string }",
	}
)

// Catches code in the manual that no longer compiles, and a Go name that no longer exists or is in a package that users
// may not rely on.
func TestGoCodeOfTheManualIsUpToDate(t *testing.T) {
	a := loadAPI(t)
	blocks, names := 0, 0
	for _, page := range userPages(t) {
		text := read(t, page)
		blocks += len(goBlock.FindAllString(text, -1))
		names += len(goName.FindAllString(text, -1))
		for _, problem := range slices.Concat(a.checkBlocks(page, text), a.checkNames(text)) {
			t.Errorf("%s: %s", page, problem)
		}
	}
	require.GreaterOrEqual(t, blocks, 10)
	require.GreaterOrEqual(t, names, 50)

	for _, wrong := range []string{"`couptest.Gone`", "`coup.Gone(x)`", "`Server.Gone`", "`couptest.Plan.Gone`",
		"`record.Finding`"} {
		require.Len(t, a.checkNames(wrong), 1, wrong)
	}
	for _, wrong := range []string{"var _ = couptest.Plan{Gone: 1}", "couptest.Test()", "var _ = (",
		"package p\nvar _ int = \"\""} {
		require.NotEmpty(t, a.checkBlocks("page.md", "```go\n"+wrong+"\n```\n"), wrong)
	}
}

// Catches an example that imports a package on which users may not rely.
func TestListOfGoPackagesIsUpToDate(t *testing.T) {
	supported := supportedPackages(t)
	for name, code := range exampleFiles(t) {
		file, err := parser.ParseFile(token.NewFileSet(), name, code, parser.ImportsOnly)
		require.NoError(t, err)
		for _, spec := range file.Imports {
			imported := strings.Trim(spec.Path.Value, `"`)
			if strings.HasPrefix(imported, "coup/") && !strings.HasPrefix(imported, "coup/examples/") {
				require.Contains(t, supported, imported, "%s imports it, so %s must list it", name, packagesPage)
			}
		}
	}
}

// userPages lists the pages that are written for users, and not for contributors.
func userPages(t *testing.T) []string {
	all := []string{"README.md", "docs/checking.md", "docs/faults.md", "docs/glossary.md", "docs/node/README.md",
		"docs/node/api.md", "docs/node/operations.md"}
	for _, dir := range []string{"guides", "reference", "tutorials"} {
		found, err := fs.Glob(os.DirFS(root), "docs/"+dir+"/*.md")
		require.NoError(t, err)
		all = append(all, found...)
	}
	return all
}

// supportedPackages returns the import paths that packagesPage lists.
func supportedPackages(t *testing.T) (paths []string) {
	for _, found := range regexp.MustCompile("`(coup[a-z/]*)`(?:,| \\|)").FindAllStringSubmatch(read(t, packagesPage), -1) {
		paths = append(paths, found[1])
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// exampleFiles returns the Go source of the examples, by path.
func exampleFiles(t *testing.T) map[string]string {
	files := map[string]string{}
	require.NoError(t, fs.WalkDir(os.DirFS(root), "examples", func(name string, _ fs.DirEntry, err error) error {
		if filepath.Ext(name) == ".go" {
			files[name] = read(t, name)
		}
		return err
	}))
	return files
}

// An api holds what the code in the manual may refer to.
type api struct {
	importer  types.Importer
	supported map[string]*types.Package // by name
	others    map[string]bool           // names of the module's other packages
	pythonKit string                    // its source; the kit is named coup too
	examples  map[string]string
}

func loadAPI(t *testing.T) api {
	a := api{supported: map[string]*types.Package{}, others: map[string]bool{}, examples: exampleFiles(t),
		pythonKit: read(t, "systems/file/python/coup.py")}
	paths := supportedPackages(t)
	list := exec.Command("go", "list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}")
	list.Args, list.Stderr = slices.Concat(list.Args, paths, fragmentImports), t.Output()
	out, err := list.Output()
	require.NoError(t, err)
	exports, standard := map[string]string{}, map[string]bool{}
	for line := range strings.Lines(string(out)) {
		imported, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		exports[imported] = file
		if first, _, _ := strings.Cut(imported, "/"); first == "coup" {
			a.others[path.Base(imported)] = true
		} else if !strings.Contains(first, ".") {
			standard[path.Base(imported)] = true
		}
	}
	for name := range standard { // the manual also mentions the standard library
		delete(a.others, name)
	}
	a.importer = importer.ForCompiler(token.NewFileSet(), "gc", func(imported string) (io.ReadCloser, error) {
		return os.Open(exports[imported])
	})
	for _, imported := range paths {
		p, err := a.importer.Import(imported)
		require.NoError(t, err)
		a.supported[p.Name()] = p
	}
	return a
}

// checkNames returns a problem for each Go name in the code spans of a page that users cannot rely on.
func (a api) checkNames(text string) (problems []string) {
	for _, found := range goName.FindAllStringSubmatch(text, -1) {
		if !a.resolves(found[1], found[2], found[3]) {
			name := strings.Trim(found[0], "`({")
			problems = append(problems, fmt.Sprintf("no package in %s has %s", packagesPage, name))
		}
	}
	return problems
}

// resolves reports whether qualifier.name, and its member if one is given, exists or has nothing to do with coup.
func (a api) resolves(qualifier, name, member string) bool {
	if qualifier == "coup" && regexp.MustCompile(`(?m)^class `+name+`\b`).MatchString(a.pythonKit) {
		return true
	}
	if p := a.supported[qualifier]; p != nil {
		object := p.Scope().Lookup(name)
		return object != nil && (member == "" || hasMember(object, member))
	}
	isType := false
	for _, p := range a.supported {
		if object, ok := p.Scope().Lookup(qualifier).(*types.TypeName); ok && object.Exported() {
			if hasMember(object, name) {
				return true
			}
			isType = true
		}
	}
	return !isType && !a.others[qualifier]
}

func hasMember(object types.Object, name string) bool {
	member, _, _ := types.LookupFieldOrMethod(object.Type(), true, object.Pkg(), name)
	return member != nil
}

// checkBlocks type-checks the Go blocks of a page as one package. It skips quotations from the examples, which their
// own tests compile.
func (a api) checkBlocks(page, text string) (problems []string) {
	var sources []string
	for _, found := range goBlock.FindAllStringSubmatch(text, -1) {
		if !a.quotesExample(found[1]) {
			sources = append(sources, a.complete(found[1]))
		}
	}
	if code, ok := readersCode[page]; ok {
		sources = append(sources, a.complete(code))
	}
	positions := token.NewFileSet()
	var files []*ast.File
	for i, source := range sources {
		file, err := parser.ParseFile(positions, fmt.Sprint("block ", i+1), source, 0)
		if err != nil {
			return []string{err.Error()}
		}
		files = append(files, file)
	}
	config := types.Config{Importer: a.importer, Error: func(err error) {
		if !err.(types.Error).Soft { // an unused import, or a function without a body
			problems = append(problems, err.Error())
		}
	}}
	_, _ = config.Check("main", positions, files, nil) // config.Error gets all errors
	return problems
}

func (a api) quotesExample(block string) bool {
	for _, code := range a.examples {
		if strings.Contains(code, block) {
			return true
		}
	}
	return false
}

// complete turns a block of declarations or statements into a file. Positions remain those in the block.
func (a api) complete(block string) string {
	if regexp.MustCompile(`(?m)^package \w+$`).MatchString(block) {
		return block
	}
	imports := slices.Clone(fragmentImports)
	for _, p := range a.supported {
		imports = append(imports, p.Path())
	}
	header := `package main; import ("` + strings.Join(imports, `"; "`) + `"); `
	if regexp.MustCompile(`^\s*(func|type|var|const|//)`).MatchString(block) {
		return header + block
	}
	return header + "func _(ctx context.Context) error { " + block + "\nreturn nil }"
}
