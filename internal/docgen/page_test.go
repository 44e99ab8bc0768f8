package docgen

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches an update that loses the text around the table or another table, and a table that grows with each run.
func TestWrite(t *testing.T) {
	path := filepath.Join(t.TempDir(), "performance.md")
	write := func(name, text string) string {
		require.NoError(t, Write(path, "Performance", name, "`make "+name+"` writes this.", text))
		page, err := os.ReadFile(path)
		require.NoError(t, err)
		return string(page)
	}
	page := write("bench", "one\n")
	require.Equal(t, "# Performance\n\n`make bench` writes this.\n\n<!-- bench: begin -->\none\n<!-- bench: end -->\n",
		page)
	require.NoError(t, os.WriteFile(path, []byte(page+"\nwritten by hand\n"), 0o644))
	write("simulator", "three\n")
	page = write("bench", "two\n")
	require.Contains(t, page, "<!-- bench: begin -->\ntwo\n<!-- bench: end -->")
	require.Contains(t, page, "<!-- simulator: begin -->\nthree\n<!-- simulator: end -->")
	require.NotContains(t, page, "one")
	require.Contains(t, page, "written by hand")

	require.NoError(t, os.WriteFile(path, []byte("<!-- bench: begin -->"), 0o644))
	require.ErrorContains(t, Write(path, "Performance", "bench", "", "four"), "<!-- bench: end -->")
}

// Catches rows that are lost or changed when they are written to a page and read back, and headings that are mistaken
// for rows.
func TestRows(t *testing.T) {
	table := Table([][]string{{"mutant", "found", "by"}, {"a", "", "x | y"}, {"b", "", ""}})
	text := "before\n<!-- t: begin -->\n| of another | 1 |\n" + table + "\nSome words.\n\n" +
		Table([][]string{{"why", "x"}, {"c", "1"}}) + "<!-- t: end -->\n| d | 1 |\n"
	require.Equal(t, map[string][]string{
		"of another": {"of another", "1"}, "a": {"a", "", "x | y"}, "b": {"b", "", ""}, "c": {"c", "1"},
	}, Rows(text, "t", 1))
	require.Contains(t, Rows(text, "t", 2), "c 1")
	require.Empty(t, Rows(text, "another", 1))
}
