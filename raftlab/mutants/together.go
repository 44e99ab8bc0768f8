package mutants

import (
	"context"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// BuildTogether builds one binary at out that contains many mutants, in the time of a single build. A link to the
// binary that is named after a mutant activates only that mutant; any other name activates none.
//
// It returns the mutants that it included. Those that change anything other than function bodies are omitted, and must
// be built individually with Build.
func BuildTogether(ctx context.Context, root, program, out string, all []Mutant) (within []Mutant, err error) {
	sources, switches := map[string]*source{}, ""
	for i, m := range all {
		switch fits, err := m.plant(i, root, sources); {
		case err != nil:
			return nil, fmt.Errorf("mutant %s: %w", m.Name, err)
		case fits:
			within = append(within, m)
		}
		switches += fmt.Sprintf("var planted%d = plantedName == %q\n", i, m.Name)
	}
	files := map[string]string{}
	for name, s := range sources {
		if text := s.text(); text != "" {
			files[name] = text
			files[path.Join(path.Dir(name), "planted_bugs.go")] = fmt.Sprintf(plantedBugs, s.name, switches)
		}
	}
	overlay, err := writeOverlay(root, filepath.Dir(out), "together", files)
	if err != nil {
		return nil, err
	}
	return within, build(ctx, root, program, out, "-overlay", overlay)
}

// plantedBugs is the template of a generated file that selects the mutant from the program's name. Its import names are
// chosen not to collide with the package's identifiers.
const plantedBugs = `package %s

import (
	plantedOS "os"
	plantedPath "path/filepath"
)

var plantedName = plantedPath.Base(plantedOS.Args[0])

%s`

// A source is a Go file, split into function bodies so that mutants can be inserted.
type source struct {
	name   string   // package name
	frame  []string // the text before each function body, and after the last
	bodies []string // the original function bodies
	ends   []string // a return statement, for functions without results
	bugs   []string // the conditional mutant code to insert before each body
}

// parse splits a file into its frame and function bodies. A function with labels stays in the frame, because copying
// its body would declare the labels twice.
func parse(text string) (*source, error) {
	set := token.NewFileSet()
	file, err := parser.ParseFile(set, "", text, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	s, end := &source{name: file.Name.Name}, 0
	for _, d := range file.Decls {
		f, is := d.(*ast.FuncDecl)
		if !is || f.Body == nil || labeled(f) {
			continue
		}
		from, to := set.Position(f.Body.Lbrace).Offset+1, set.Position(f.Body.Rbrace).Offset
		s.frame, s.bodies = append(s.frame, text[end:from]), append(s.bodies, text[from:to])
		end = to
		if f.Type.Results == nil {
			s.ends = append(s.ends, "return\n")
		} else {
			s.ends = append(s.ends, "")
		}
	}
	s.frame, s.bugs = append(s.frame, text[end:]), make([]string, len(s.bodies))
	return s, nil
}

// labeled reports whether a function contains a label.
func labeled(f *ast.FuncDecl) (is bool) {
	ast.Inspect(f.Body, func(n ast.Node) bool {
		_, label := n.(*ast.LabeledStmt)
		is = is || label
		return !is
	})
	return is
}

// text returns the file with all mutants inserted, or "" if it has none.
func (s *source) text() string {
	if strings.Join(s.bugs, "") == "" {
		return ""
	}
	var text strings.Builder
	for i, body := range s.bodies {
		text.WriteString(s.frame[i] + s.bugs[i] + body)
	}
	return text.String() + s.frame[len(s.bodies)]
}

// plant inserts a mutant into sources and reports whether it could. That requires the mutant to change only function
// bodies.
func (m Mutant) plant(number int, root string, sources map[string]*source) (fits bool, err error) {
	var changes []func()
	for _, f := range m.files {
		name := changedFile(f)
		before, after, err := apply(root, f)
		if err != nil {
			return false, err
		}
		if sources[name] == nil {
			if sources[name], err = parse(before); err != nil {
				return false, err
			}
		}
		s := sources[name]
		with, err := parse(after)
		if err != nil {
			return false, err
		}
		if !slices.Equal(with.frame, s.frame) {
			return false, nil
		}
		for i, body := range with.bodies {
			if body != s.bodies[i] {
				changes = append(changes,
					func() { s.bugs[i] += fmt.Sprintf("\nif planted%d {\n%s\n%s}\n", number, body, s.ends[i]) })
			}
		}
	}
	for _, plant := range changes {
		plant()
	}
	return len(changes) > 0, nil
}
