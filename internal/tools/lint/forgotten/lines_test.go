package forgotten

import (
	"bytes"
	"go/format"
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

var aligned = regexp.MustCompile(` {2,}`)

// longLines returns the numbers of the lines of a Go file that exceed 120 columns, not counting string literals.
// Strings are never split, so that they can be searched for.
func longLines(source []byte) (long []int) {
	files := token.NewFileSet()
	file := files.AddFile("", -1, len(source))
	var s scanner.Scanner
	s.Init(file, source, nil, 0)
	var code strings.Builder
	end := 0
	for {
		at, what, text := s.Scan()
		if what == token.EOF {
			break
		}
		if what == token.STRING {
			begin := file.Offset(at)
			code.Write(source[end:begin])
			code.WriteString(strings.Repeat("\n", strings.Count(text, "\n")))
			end = begin + len(text)
		}
	}
	code.Write(source[end:])
	for i, line := range strings.Split(code.String(), "\n") {
		if utf8.RuneCountInString(aligned.ReplaceAllString(line, " ")) > 120 && !strings.HasPrefix(line, "//go:") {
			long = append(long, i+1)
		}
	}
	return long
}

func TestLinesOfCode(t *testing.T) {
	tooLong := "// " + strings.Repeat("x", 118)
	require.Equal(t, []int{3, 5}, longLines([]byte("package p\n\n"+tooLong+"\nvar a = `\n"+tooLong+"` // "+tooLong+"\n")))
	t.Parallel()
	read := 0
	require.NoError(t, filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() && strings.HasPrefix(entry.Name(), ".") && len(entry.Name()) > 2 {
			return filepath.SkipDir
		}
		if !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, ".pb.go") {
			return nil
		}
		source, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		read++
		if formatted, err := format.Source(source); err != nil || !bytes.Equal(formatted, source) {
			t.Errorf("%s: run gofmt -w on it", path)
		}
		for _, line := range longLines(source) {
			t.Errorf("%s:%d: longer than 120 columns", path, line)
		}
		return nil
	}))
	require.Greater(t, read, 100)
}
