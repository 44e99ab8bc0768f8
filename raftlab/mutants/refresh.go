package mutants

import (
	"bytes"
	"fmt"
	"go/scanner"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/bluekeyes/go-gitdiff/gitdiff"
)

// Refresh returns a patch whose context matches the source below root again, after comments or formatting have changed
// there. It returns the patch unchanged if it still applies, and an error if the code itself has changed.
func Refresh(root string, patch []byte) ([]byte, error) {
	files, header, err := gitdiff.Parse(bytes.NewReader(patch))
	if err != nil {
		return nil, err
	}
	refreshed, stale := bytes.NewBufferString(header), false
	for _, f := range files {
		if _, _, err := apply(root, f); err != nil {
			stale = true
			source, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(changedFile(f))))
			if err != nil {
				return nil, err
			}
			for _, hunk := range f.TextFragments {
				if err := refreshHunk(hunk, slices.Collect(strings.Lines(string(source)))); err != nil {
					return nil, fmt.Errorf("%s: %w", changedFile(f), err)
				}
			}
		}
		fmt.Fprintf(refreshed, "--- a/%s\n+++ b/%[1]s\n", changedFile(f))
		shift := int64(0)
		for _, hunk := range f.TextFragments {
			hunk.NewPosition = hunk.OldPosition + shift
			shift += hunk.NewLines - hunk.OldLines
			refreshed.WriteString(hunk.String())
		}
	}
	if !stale {
		return patch, nil
	}
	return refreshed.Bytes(), nil
}

// refreshHunk finds the hunk's code in the source, and replaces its old lines with the current ones.
func refreshHunk(hunk *gitdiff.TextFragment, source []string) error {
	var code, want []string
	var numbers []int // zero-based source line of each element of code
	for i, line := range source {
		if c := codeOf(line); c != "" {
			code, numbers = append(code, c), append(numbers, i)
		}
	}
	for _, l := range hunk.Lines {
		if c := codeOf(l.Line); c != "" && l.Old() {
			want = append(want, c)
		}
	}
	var matches []int
	for at := 0; at+len(want) <= len(code); at++ {
		if slices.Equal(code[at:at+len(want)], want) {
			matches = append(matches, at)
		}
	}
	if len(matches) != 1 {
		return fmt.Errorf("the code of the hunk at line %d occurs %d times; update the patch by hand", hunk.OldPosition,
			len(matches))
	}
	numbers = numbers[matches[0]:]
	next := numbers[0]
	fresh := gitdiff.TextFragment{OldPosition: int64(next + 1)}
	for _, l := range hunk.Lines {
		switch {
		case !l.Old():
			fresh.Lines = append(fresh.Lines, l)
		case codeOf(l.Line) != "":
			for ; next < numbers[0]; next++ {
				fresh.Lines = append(fresh.Lines, gitdiff.Line{Op: gitdiff.OpContext, Line: source[next]})
			}
			fresh.Lines = append(fresh.Lines, gitdiff.Line{Op: l.Op, Line: source[next]})
			next, numbers = next+1, numbers[1:]
		}
	}
	for _, l := range fresh.Lines {
		if l.Old() {
			fresh.OldLines++
		}
		if l.New() {
			fresh.NewLines++
		}
	}
	*hunk = fresh
	return nil
}

// codeOf returns the Go tokens of a line, without comments and spacing.
func codeOf(line string) string {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(line)), []byte(line), nil, 0)
	var code strings.Builder
	for _, kind, text := s.Scan(); kind != token.EOF; _, kind, text = s.Scan() {
		if text != "\n" { // an automatic semicolon
			code.WriteString(kind.String() + text + " ")
		}
	}
	return code.String()
}
