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

// BuildTogether makes one program at out that has many bugs: a link to it that is called like a mutant has that one
// alone, and every other name has none. That takes as long as one build. Left out are those that change more than what
// functions do; Build makes them one by one.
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

// plantedBugs is a file that tells by which name the program was started. What it imports has names that nobody else
// has.
const plantedBugs = `package %s

import (
	plantedOS "os"
	plantedPath "path/filepath"
)

var plantedName = plantedPath.Base(plantedOS.Args[0])

%s`

// source is a file in which bugs are planted.
type source struct {
	name   string   // of the package
	frame  []string // the text before what each function does, and after the last
	bodies []string // what they do
	ends   []string // "return", of those that return nothing
	bugs   []string // what they do first, where a bug is asked for
}

// parse takes a file apart. What has labels belongs to the frame: a function can have a label only once.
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

// labeled reports whether there is a label in a function.
func labeled(f *ast.FuncDecl) (is bool) {
	ast.Inspect(f.Body, func(n ast.Node) bool {
		_, label := n.(*ast.LabeledStmt)
		is = is || label
		return !is
	})
	return is
}

// text is the file with all that was planted in it; empty where that is nothing.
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

// plant plants a mutant, if it fits in: it may change nothing but what functions do.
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
