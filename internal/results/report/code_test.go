package report

import (
	"html/template"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCodeIsRenderedAndEscaped(t *testing.T) {
	for text, want := range map[string]template.HTML{
		"<i> `a` and `mkdir -p <b>`. <u>": "&lt;i&gt; <code>a</code> and <code>mkdir -p &lt;b&gt;</code>. &lt;u&gt;",
		"`x' or `y' failed":               "`x&#39; or `y&#39; failed",
	} {
		require.Equal(t, want, WithCode(text))
	}
}
