package forgotten

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"coup/checker/model"
	"coup/checker/specification"
)

// pages returns the documentation in this repository, by path from its root.
func pages(t *testing.T) map[string]string {
	all := map[string]string{}
	for _, pattern := range []string{"*.md", "docs/*.md", "docs/*/*.md", "*/DESIGN.md"} {
		paths, err := filepath.Glob(filepath.Join(root, pattern))
		require.NoError(t, err)
		for _, path := range paths {
			text, err := os.ReadFile(path)
			require.NoError(t, err)
			all[strings.TrimPrefix(filepath.ToSlash(path), root+"/")] = string(text)
		}
	}
	require.Contains(t, all, "docs/architecture.md")
	return all
}

// prose returns the manually wrapped lines of a page, by line number. It excludes code, tables, images and generated
// text between markers.
func prose(text string) map[int]string {
	lines := map[int]string{}
	code, written := false, false
	for i, line := range strings.Split(text, "\n") {
		switch {
		case strings.HasPrefix(line, "```"):
			code = !code
		case strings.HasPrefix(line, "<!--"):
			written = strings.HasSuffix(line, ": begin -->")
		case !code && !written && !strings.HasPrefix(line, "|") && !strings.HasPrefix(line, "![") &&
			!strings.HasPrefix(line, "    "):
			lines[i+1] = line
		}
	}
	return lines
}

func TestLinesOfPages(t *testing.T) {
	for path, text := range pages(t) {
		for number, line := range prose(text) {
			if utf8.RuneCountInString(line) > 100 {
				t.Errorf("%s:%d: longer than 100 columns: %s", path, number, line)
			}
		}
	}
}

// fenced matches a code block, in which brackets are not links.
var fenced = regexp.MustCompile("(?ms)^```.*?^```$")

var link = regexp.MustCompile(`\]\(([^)\s]+)\)`)

func TestLinksBetweenPagesLeadSomewhere(t *testing.T) {
	all := pages(t)
	for path, text := range all {
		for _, found := range link.FindAllStringSubmatch(fenced.ReplaceAllString(text, ""), -1) {
			if strings.Contains(found[1], "://") || strings.HasPrefix(found[1], "mailto:") {
				continue
			}
			file, anchor, _ := strings.Cut(found[1], "#")
			target := path
			if file != "" {
				target = filepath.ToSlash(filepath.Join(filepath.Dir(path), file))
			}
			if _, err := os.Stat(filepath.Join(root, target)); err != nil {
				t.Errorf("%s: there is no %s", path, found[1])
			} else if anchor != "" && !slices.Contains(anchors(all[target]), anchor) {
				t.Errorf("%s: %s has no heading #%s", path, target, anchor)
			}
		}
	}
}

// anchors returns the link anchors of a page's headings.
func anchors(text string) (all []string) {
	code := false
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "```") {
			code = !code
		}
		if code || !strings.HasPrefix(line, "#") {
			continue
		}
		all = append(all, strings.Map(func(r rune) rune {
			switch {
			case r == ' ':
				return '-'
			case r == '-' || r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r):
				return unicode.ToLower(r)
			}
			return -1
		}, strings.TrimSpace(strings.TrimLeft(line, "#"))))
	}
	return all
}

// Catches a page that names a test that no longer exists. A name may be a prefix, as with go test -run.
func TestTestsThatPagesNameExist(t *testing.T) {
	t.Parallel()
	var source strings.Builder
	require.NoError(t, filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && strings.HasPrefix(entry.Name(), ".") && entry.Name() != ".." {
			return filepath.SkipDir // such as a module cache
		}
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		source.Write(text)
		return err
	}))
	for path, text := range pages(t) {
		for _, name := range regexp.MustCompile(`\b(Test|Fuzz)[A-Z]\w+`).FindAllString(text, -1) {
			if !strings.Contains(source.String(), "func "+name) {
				t.Errorf("%s: there is no test %s", path, name)
			}
		}
	}
}

// Catches a page that names a file that has moved. The node's files may be named relative to its directory. Capitals
// mark a placeholder, as in checker/NAME.go.
func TestFilesThatPagesNameExist(t *testing.T) {
	for path, text := range pages(t) {
		for _, found := range regexp.MustCompile("`([a-z]+/[a-z0-9_/]+\\.go)`").FindAllStringSubmatch(text, -1) {
			if _, err := os.Stat(filepath.Join(root, found[1])); err == nil {
				continue
			}
			if _, err := os.Stat(filepath.Join(root+"/raftnode", found[1])); err != nil {
				t.Errorf("%s: there is no file %s", path, found[1])
			}
		}
	}
}

func TestPagesExplainModels(t *testing.T) {
	_, table, _ := strings.Cut(pages(t)["docs/checking.md"], "\n| model |")
	table, _, _ = strings.Cut(table, "\n\n")
	for _, m := range model.Models() {
		if _, own := specification.WorkloadOf(m.Name); !own && !strings.Contains(table, "\n| `"+m.Name+"` |") {
			t.Errorf("the model %s needs its row in docs/checking.md", m.Name)
		}
	}
}
