package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
)

// compare returns the incompatible changes from each release's snapshot to the current one, as "RELEASE: MESSAGE". It
// omits those that are lines of conflicts, and reports lines of conflicts that match no change.
func compare(releases map[string]string, current, conflicts string) (problems []string, err error) {
	now, err := typeCheck(current)
	if err != nil {
		return nil, fmt.Errorf("snapshot of the working tree: %w", err)
	}
	unmatched := map[string]bool{}
	for line := range strings.Lines(conflicts) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "#") {
			unmatched[line] = true
		}
	}
	for release, source := range releases {
		then, err := typeCheck(source)
		if err != nil {
			return nil, fmt.Errorf("snapshot of %s: %w", release, err)
		}
		for _, change := range apidiff.Changes(then, now).Changes {
			problem := release + ": " + change.Message
			switch {
			case change.Compatible || strings.HasPrefix(change.Message, foreign):
			case unmatched[problem]:
				delete(unmatched, problem)
			default:
				problems = append(problems, problem)
			}
		}
	}
	for line := range unmatched {
		problems = append(problems, "conflicts.txt lists a change that does not exist: "+line)
	}
	slices.Sort(problems)
	return problems, nil
}

// additions returns what the snapshot current has that the snapshot recorded lacks.
func additions(recorded, current string) (added []string, err error) {
	then, err := typeCheck(recorded)
	if err != nil {
		return nil, fmt.Errorf("snapshot %s: %w", next, err)
	}
	now, err := typeCheck(current)
	if err != nil {
		return nil, fmt.Errorf("snapshot of the working tree: %w", err)
	}
	for _, change := range apidiff.Changes(then, now).Changes {
		if change.Compatible && !strings.HasPrefix(change.Message, foreign) {
			added = append(added, change.Message)
		}
	}
	slices.Sort(added)
	return added, nil
}

func typeCheck(source string) (*types.Package, error) {
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, "api.go", source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	var failures []error
	config := types.Config{IgnoreFuncBodies: true, Error: func(err error) {
		if !strings.Contains(err.Error(), "missing function body") {
			failures = append(failures, err)
		}
	}}
	p, _ := config.Check("api", files, []*ast.File{file}, nil)
	return p, errors.Join(failures...)
}
