package scenario

import (
	flags "flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var update = flags.Bool("update", false, "rewrite what is generated, or pinned, instead of comparing it")

const page = "../../docs/node/scenarios.md"

// The reference page lists exactly the verbs and selectors of the language.
func TestReferenceIsUpToDate(t *testing.T) {
	old, err := os.ReadFile(page)
	require.NoError(t, err)
	is := string(old)
	for section, text := range map[string]string{
		"verbs": verbForms(), "selectors": selectorTable(),
	} {
		begin, end := fmt.Sprintf("<!-- %s: begin -->\n", section), fmt.Sprintf("<!-- %s: end -->", section)
		before, rest, found := strings.Cut(is, begin)
		require.True(t, found, "%s is not in %s", begin, page)
		_, after, found := strings.Cut(rest, end)
		require.True(t, found, "%s is not in %s", end, page)
		is = before + begin + text + end + after
	}
	if *update {
		require.NoError(t, os.WriteFile(page, []byte(is), 0o644))
		return
	}
	require.Equal(t, is, string(old), "the page is not up to date: run make docs")
}

// Every example on the page is a scenario that passes. An example that begins with "# fails:" must instead fail with an
// error that contains the rest of that line.
func TestExamplesOfThePage(t *testing.T) {
	text, err := os.ReadFile(page)
	require.NoError(t, err)
	blocks := strings.Split(string(text), "```")
	found := 0
	for i := 1; i < len(blocks); i += 2 {
		kind, example, _ := strings.Cut(blocks[i], "\n")
		if kind != "scenario" {
			continue
		}
		found++
		expected, fails := "", false
		if first, _, _ := strings.Cut(example, "\n"); strings.HasPrefix(first, "# fails: ") {
			expected, fails = strings.TrimPrefix(first, "# fails: "), true
		}
		t.Run(fmt.Sprintf("example %d", found), func(t *testing.T) {
			s, err := Parse("example", example)
			if fails && err != nil {
				require.ErrorContains(t, err, expected)
				return
			}
			require.NoError(t, err)
			r := s.Run(Options{})
			require.Equal(t, !fails, r.Passed, "%s\n%s\n%s", example, r.Error, r.State)
			require.Contains(t, r.Error, expected)
		})
	}
	require.Greater(t, found, 10)
}

// verbForms returns the syntax of all verbs. Their meaning is described by help.
func verbForms() string {
	var b strings.Builder
	like := map[string]string{} // maps forms to the first verb that has them
	for _, v := range verbs() {
		forms := strings.ReplaceAll(strings.Join(v.usage, "\n"), v.name+" ", "... ")
		if first := like[forms]; first != "" && len(v.usage) > 1 {
			b.WriteString("    " + v.name + " ...    as " + first + "\n")
			continue
		}
		like[forms] = v.name
		b.WriteString("    " + strings.Join(v.usage, "\n    ") + "\n")
	}
	return b.String()
}

func selectorTable() string {
	rows := [][2]string{{"0, raft-0", "one node"}, {"0, 2, leader", "several"}}
	for _, g := range groups {
		rows = append(rows, [2]string{g.name, g.doc})
	}
	return markdownTable("selector", "nodes", rows)
}

func markdownTable(first, second string, rows [][2]string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "| %s | %s |\n|---|---|\n", first, second)
	for _, r := range rows {
		fmt.Fprintf(&b, "| `%s` | %s |\n", strings.ReplaceAll(r[0], "|", `\|`), strings.ReplaceAll(r[1], "|", `\|`))
	}
	return b.String()
}
