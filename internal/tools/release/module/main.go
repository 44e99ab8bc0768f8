// Command module copies this repository under another module path, so that the go command can fetch it.
//
// The repository's own module path is coup, which names no host, so other programs need a replace directive to import
// it. The copy has the new path in every import, in every string that names a package, and in the imports of patch
// files.
package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/mod/modfile"
	"golang.org/x/mod/module"
)

func main() {
	path := flag.String("module", "", "module `path` of the copy, such as example.org/you/coup")
	out := flag.String("out", "", "`directory` for the copy, which must be empty or not exist")
	flag.Parse()
	if err := copyAs(*path, *out); err != nil {
		fmt.Fprintln(os.Stderr, "module:", err)
		os.Exit(1)
	}
	fmt.Printf("%s  now contains the module %s: commit, tag and push it\n", *out, *path)
}

// copyAs copies the files that git tracks to out, under the module path.
func copyAs(path, out string) error {
	if err := module.CheckPath(path); err != nil {
		return fmt.Errorf("MODULE=%s: %w: use the address of a repository without https://, such as example.org/you/coup",
			path, err)
	}
	if out == "" {
		return errors.New("DIR= is missing: name a directory for the copy")
	}
	if there, err := os.ReadDir(out); len(there) > 0 || err != nil && !os.IsNotExist(err) {
		return fmt.Errorf("DIR=%s: must be an empty or new directory", out)
	}
	text, err := os.ReadFile("go.mod")
	if err != nil {
		return fmt.Errorf("run this command in the repository's root directory: %w", err)
	}
	from := modfile.ModulePath(text)
	known, err := exec.Command("git", "ls-files", "-z").Output()
	if err != nil {
		return fmt.Errorf("list the repository's files with git: %w", err)
	}
	for name := range strings.SplitSeq(strings.Trim(string(known), "\x00"), "\x00") {
		if to, err := os.Readlink(name); err == nil {
			if err := errors.Join(os.MkdirAll(filepath.Join(out, filepath.Dir(name)), 0o755),
				os.Symlink(to, filepath.Join(out, name))); err != nil {
				return err
			}
			continue
		}
		content, err := os.ReadFile(name)
		if os.IsNotExist(err) {
			continue // deleted, but not yet committed
		}
		if err == nil {
			content, err = renamed(name, content, from, path)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		info, err := os.Stat(name)
		if err != nil {
			return err
		}
		target := filepath.Join(out, name)
		if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(target, content, info.Mode().Perm()); err != nil {
			return err
		}
	}
	return nil
}

// renamed returns a file's content with the module path changed wherever Go reads it.
func renamed(name string, content []byte, from, to string) ([]byte, error) {
	switch {
	case filepath.Base(name) == "go.mod":
		of := regexp.MustCompile(`(?m)(^module |^\t?|^replace |^require )` + regexp.QuoteMeta(from) + `(/\S*)?( |$)`)
		return of.ReplaceAll(content, []byte("${1}"+to+"${2}${3}")), nil
	case filepath.Ext(name) == ".patch":
		of := regexp.MustCompile(`(?m)^([ +-]\t?(?:import )?(?:\w+ )?")` + regexp.QuoteMeta(from) + `(/[^"\s]*"|")$`)
		return of.ReplaceAll(content, []byte("${1}"+to+"${2}")), nil
	case filepath.Ext(name) != ".go":
		return content, nil
	}
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, name, content, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	var texts []*ast.BasicLit
	ast.Inspect(file, func(n ast.Node) bool {
		if text, ok := n.(*ast.BasicLit); ok && text.Kind == token.STRING {
			texts = append(texts, text)
		}
		return true
	})
	for _, text := range slices.Backward(texts) {
		path, err := strconv.Unquote(text.Value)
		if err != nil {
			return nil, err
		}
		imported := slices.ContainsFunc(file.Imports, func(s *ast.ImportSpec) bool { return s.Path == text })
		if rest, ok := strings.CutPrefix(path, from); ok && (rest == "" && imported || isPackage(rest)) {
			begin, end := positions.Position(text.Pos()).Offset, positions.Position(text.End()).Offset
			content = bytes.Join([][]byte{content[:begin], []byte(strconv.Quote(to + rest)), content[end:]}, nil)
		}
	}
	return content, nil
}

// isPackage reports whether a path relative to the repository's root, such as /docker/agent, contains Go files.
func isPackage(path string) bool {
	code, err := filepath.Glob(filepath.Join(".", path, "*.go"))
	return len(path) > 1 && path[0] == '/' && err == nil && len(code) > 0
}
