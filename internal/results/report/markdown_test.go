package report

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMarkdownShowsTextLiterally(t *testing.T) {
	for text, want := range map[string]string{
		"not_leader at 1.5 s":    "not_leader at 1.5 s",
		"**bold** _it_ ~~gone~~": `\*\*bold\*\* \_it\_ \~\~gone\~\~`,
		"![x](http://a) <b>":     `!\[x](http\://a) &lt;b&gt;`,
		"# title `code` \\[":     "\\# title `code` \\\\\\[",
		"- item":                 `\- item`,
		"12. item":               `12\. item`,
		"---":                    `\---`,
	} {
		require.Equal(t, want, InMarkdown(text))
	}
}

func TestMarkdownShowsOnlyPlainCodeAsCode(t *testing.T) {
	for text, want := range map[string]string{
		"`log` and `_wal/1.db`": "`log` and `_wal/1.db`",
		"`a` <b> `c":            "`a` &lt;b&gt; \\`c",
		"\\`a`":                 "\\\\`a`",
		"`a|b`":                 "\\`a|b\\`",
		"`<b>` `![x](y)`":       "\\`&lt;b&gt;\\` \\`!\\[x](y)\\`",
	} {
		require.Equal(t, want, InMarkdown(text))
	}
}

func TestCodeKeepsBackquotes(t *testing.T) {
	require.Equal(t, "`coup run`", codeSpan("coup run"))
	require.Equal(t, "`` coup --results 'a`$(b)`c' ``", codeSpan("coup --results 'a`$(b)`c'"))
	require.Equal(t, "````\na\n```\n````", CodeBlock("a\n```\n"))
}
