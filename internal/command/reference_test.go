package command

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"coup/internal/docgen"
)

const referencePage = "../../docs/reference/cli.md"

// The command-line reference must match the help texts. With -update, this test regenerates it.
func TestCommandLineReferenceIsUpToDate(t *testing.T) {
	root, _ := testApp().newRoot()
	var contents, sections strings.Builder
	for _, group := range root.Groups() {
		fmt.Fprintf(&contents, "%s\n\n| command | purpose |\n|---|---|\n", group.Title)
		for _, cmd := range root.Commands() {
			if cmd.GroupID == group.ID && !cmd.Hidden {
				fmt.Fprintf(&contents, "| [`%s`](#coup-%[1]s) | %s |\n", cmd.Name(), cmd.Short)
				writeReference(&sections, cmd)
			}
		}
		contents.WriteString("\n")
	}
	want := contents.String() + sections.String()
	if *update {
		require.NoError(t, docgen.Write(referencePage, "", "commands", "", want))
		return
	}
	page, err := os.ReadFile(referencePage)
	require.NoError(t, err)
	if !strings.Contains(string(page), "begin -->\n"+want+"<!--") {
		t.Errorf("%s does not match the help texts: run make docs", referencePage)
	}
}

// writeReference writes the section for a command and its subcommands.
func writeReference(b *strings.Builder, cmd *cobra.Command) {
	fmt.Fprintf(b, "## %s\n\n%s.\n\n```text\n%s\n", cmd.CommandPath(), cmd.Short, cmd.UseLine())
	if cmd.Long != "" {
		fmt.Fprintf(b, "\n%s\n", strings.TrimSpace(cmd.Long))
	}
	if cmd.Example != "" {
		fmt.Fprintf(b, "\nExamples:\n%s\n", cmd.Example)
	}
	b.WriteString("```\n\n")
	if cmd.HasAvailableLocalFlags() {
		b.WriteString("| flag | default | description |\n|---|---|---|\n")
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if f.Hidden {
				return
			}
			kind, usage := pflag.UnquoteUsage(f)
			name := strings.TrimSpace("--" + f.Name + " " + kind)
			if f.Shorthand != "" {
				name = "-" + f.Shorthand + ", " + name
			}
			value := "`" + f.DefValue + "`"
			if slices.Contains([]string{"", "0", "0s", "false", "[]"}, f.DefValue) {
				value = ""
			}
			fmt.Fprintf(b, "| `%s` | %s | %s |\n", name, value, strings.ReplaceAll(usage, "|", `\|`))
		})
		b.WriteString("\n")
	}
	for _, sub := range cmd.Commands() {
		writeReference(b, sub)
	}
}
