// Command platforms type-checks the module and its tests for every operating system and architecture that coup is built
// for.
//
// It finds the same portability errors as `go vet` with another GOOS, such as a call that a system lacks. It reads the
// dependencies' source and compiles nothing, so each platform takes seconds where an uncached build takes minutes.
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"strings"
	"sync"

	"golang.org/x/tools/go/packages"
)

func main() {
	failed := false
	read := &sources{positions: token.NewFileSet()}
	for _, platform := range os.Args[1:] {
		problems, err := read.check(platform)
		if err != nil {
			fmt.Fprintf(os.Stderr, "%s: %v\n", platform, err)
			os.Exit(2)
		}
		for _, problem := range problems {
			failed = true
			fmt.Fprintf(os.Stderr, "%s: %s\n", platform, problem)
		}
	}
	if failed {
		os.Exit(1)
	}
}

// sources caches the parsed files. Most are the same for every platform, and parsing takes as long as type checking.
type sources struct {
	positions *token.FileSet
	files     sync.Map // *ast.File, by name
}

func (s *sources) parse(_ *token.FileSet, name string, text []byte) (*ast.File, error) {
	if file, known := s.files.Load(name); known {
		return file.(*ast.File), nil
	}
	file, err := parser.ParseFile(s.positions, name, text, parser.SkipObjectResolution)
	if err == nil {
		s.files.Store(name, file)
	}
	return file, err
}

// check returns the compile errors of the packages under the working directory for a platform such as darwin/arm64.
func (s *sources) check(platform string) ([]string, error) {
	system, processor, ok := strings.Cut(platform, "/")
	if !ok {
		return nil, fmt.Errorf("expected OS/ARCH, such as darwin/arm64")
	}
	found, err := packages.Load(&packages.Config{
		Mode:      packages.LoadImports | packages.NeedDeps | packages.NeedTypes | packages.NeedTypesSizes | packages.NeedSyntax,
		Tests:     true,
		Fset:      s.positions,
		ParseFile: s.parse,
		Env:       append(os.Environ(), "GOOS="+system, "GOARCH="+processor, "CGO_ENABLED=0"),
	}, "./...")
	if err != nil {
		return nil, err
	}
	var problems []string
	seen := map[string]bool{}
	packages.Visit(found, nil, func(p *packages.Package) {
		for _, problem := range p.Errors {
			if text := problem.Error(); !seen[text] {
				seen[text] = true
				problems = append(problems, text)
			}
		}
	})
	return problems, nil
}
