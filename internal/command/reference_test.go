package command

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"coup/internal/docgen"
)

// The command-line reference must match the help texts. With -update, this test regenerates it.
func TestCommandLineReferenceIsUpToDate(t *testing.T) {
	root, _ := testApp().newRoot()
	pages := map[string][]*cobra.Command{}
	for _, cmd := range root.Commands() {
		page := "../../docs/reference/cli.md"
		if cmd.GroupID == "search" {
			page = "../../docs/node/cli.md"
		}
		if !cmd.Hidden {
			pages[page] = append(append(pages[page], cmd), cmd.Commands()...)
		}
	}
	for page, commands := range pages {
		want := reference(commands)
		if *update {
			require.NoError(t, docgen.Write(page, "", "commands", "", want))
		}
		text, err := os.ReadFile(page)
		require.NoError(t, err)
		if !strings.Contains(string(text), "begin -->\n"+want+"<!--") {
			t.Errorf("%s is out of date: run make docs", page)
		}
	}
}

const flagTableHeader = "| flag | description |\n|---|---|\n"

// guides names the page that covers the details of a command's help. The reference links to it instead of repeating
// them.
var guides = map[string]string{
	"coup batch":   "../guides/nightly.md",
	"coup doctor":  "../guides/your-system.md#3-check-both-files-and-then-run",
	"coup merge":   "../guides/nightly.md#divide-a-batch-among-machines",
	"coup explain": "rules.md",
	"coup verify":  "../guides/verify.md",
	"coup check":   "../checking.md",
	"coup compare": "../guides/results.md#compare-runs",
	"coup export":  "../checking.md#export-to-jepsen-and-knossos",
	"coup faults":  "../faults.md",
	"coup init":    "../guides/your-system.md",
	"coup replay":  "../guides/reproduce.md#reproduce-the-failure",
	"coup report":  "../guides/reproduce.md",
	"coup run":     "../guides/your-system.md",
	"coup runs":    "../guides/results.md#list-runs",
	"coup soak":    "../guides/leader-suicide-soak.md",
	"coup systems": "../guides/catalogue.md",
}

// reference returns a section for each command. A flag that is the same in several commands is described once.
func reference(commands []*cobra.Command) string {
	var b strings.Builder
	var links []string
	for _, cmd := range commands {
		name := cmd.CommandPath()
		links = append(links, fmt.Sprintf("[%s](#%s)", strings.TrimPrefix(name, "coup "), strings.ReplaceAll(name, " ", "-")))
	}
	b.WriteString("Commands: " + strings.Join(links, ", ") + "\n")
	shared := sharedFlags(commands)
	for _, cmd := range commands {
		b.WriteString(description(cmd))
		var own, names []string
		for _, f := range visibleFlags(cmd) {
			if row := flagRow(f); shared[f.Name] == row {
				names = append(names, "`--"+f.Name+"`")
			} else {
				own = append(own, row)
			}
		}
		if len(own) > 0 {
			b.WriteString("\n" + flagTableHeader + strings.Join(own, ""))
		}
		if len(names) > 0 {
			fmt.Fprintf(&b, "\n[Shared flags](#shared-flags): %s\n", strings.Join(names, ", "))
		}
	}
	if len(shared) > 0 {
		b.WriteString("\n## Shared flags\n\n" + flagTableHeader)
	}
	for _, name := range slices.Sorted(maps.Keys(shared)) {
		b.WriteString(shared[name])
	}
	return b.String()
}

// description returns the heading and the help text of a command. If it has a guide, a summary and a link replace the
// help text.
func description(cmd *cobra.Command) string {
	heading := "\n## " + cmd.CommandPath() + "\n\n"
	if guide := guides[cmd.CommandPath()]; guide != "" {
		return fmt.Sprintf("%s`%s`: [%s](%s).\n", heading, cmd.UseLine(), cmd.Short, guide)
	}
	paragraphs := []string{cmd.UseLine(), cmp.Or(strings.TrimSpace(cmd.Long), cmd.Short+".")}
	if cmd.Example != "" {
		paragraphs = append(paragraphs, cmd.Example)
	}
	return heading + "```text\n" + strings.Join(paragraphs, "\n\n") + "\n```\n"
}

// sharedFlags returns, for each flag name, the row that the most commands have, if there are at least two.
func sharedFlags(commands []*cobra.Command) map[string]string {
	shared, count := map[string]string{}, map[string]int{}
	for _, cmd := range commands {
		for _, f := range visibleFlags(cmd) {
			row := flagRow(f)
			if count[row]++; count[row] > max(1, count[shared[f.Name]]) {
				shared[f.Name] = row
			}
		}
	}
	return shared
}

func visibleFlags(cmd *cobra.Command) (flags []*pflag.Flag) {
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			flags = append(flags, f)
		}
	})
	return flags
}

func flagRow(f *pflag.Flag) string {
	kind, usage := pflag.UnquoteUsage(f)
	name := strings.TrimSpace("--" + f.Name + " " + kind)
	if f.Shorthand != "" {
		name = "-" + f.Shorthand + ", " + name
	}
	if !slices.Contains([]string{"", "0", "0s", "false", "[]"}, f.DefValue) {
		usage += " (default: `" + f.DefValue + "`)"
	}
	return fmt.Sprintf("| `%s` | %s |\n", name, strings.ReplaceAll(usage, "|", `\|`))
}
