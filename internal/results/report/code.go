package report

import (
	"html/template"
	"regexp"
	"strings"
)

// quotedCode matches a command, key or file name between backquotes. It leaves the `quotes' of C libraries alone.
var quotedCode = regexp.MustCompile("\\B`([^`\\s]|[^`\\s][^`\\n]*[^`\\s])`\\B")

// WithCode escapes a sentence for HTML, and renders its parts between backquotes as code.
func WithCode(text string) template.HTML {
	var b strings.Builder
	end := 0
	for _, at := range quotedCode.FindAllStringSubmatchIndex(text, -1) {
		b.WriteString(template.HTMLEscapeString(text[end:at[0]]))
		b.WriteString("<code>" + template.HTMLEscapeString(text[at[2]:at[3]]) + "</code>")
		end = at[1]
	}
	return template.HTML(b.String() + template.HTMLEscapeString(text[end:]))
}
