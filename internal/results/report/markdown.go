package report

import (
	"regexp"
	"strings"

	"coup/internal/format"
)

// InMarkdown escapes text so that Markdown shows it literally, on one line, with no markup, link or image. The
// exception is a part between backquotes, which is shown as code, as in WithCode. Such a part must not contain markup
// or a column separator, so that it is harmless even if the surrounding Markdown breaks the code span.
func InMarkdown(text string) string {
	text = strings.TrimSpace(format.Readable(text))
	var b strings.Builder
	end := 0
	for _, at := range quotedCode.FindAllStringSubmatchIndex(text, -1) {
		if code := text[at[2]:at[3]]; cell(inlineMarkup.Replace(code)) == code {
			b.WriteString(escapeInline(text[end:at[0]]) + codeSpan(code))
			end = at[1]
		}
	}
	return listMarker.ReplaceAllString(b.String()+escapeInline(text[end:]), `$1\$2$3`)
}

// escapeInline escapes the markup that can occur anywhere in a line.
func escapeInline(text string) string {
	return underscores.ReplaceAllStringFunc(inlineMarkup.Replace(text), func(match string) string {
		if match[0] != '_' && match[len(match)-1] != '_' {
			return match // an underscore inside a word, as in not_leader, is not markup
		}
		return strings.ReplaceAll(match, "_", `\_`)
	})
}

var (
	inlineMarkup = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", "\n", " ", `\`, `\\`, "[", `\[`, "`", "\\`",
		"*", `\*`, "~", `\~`, "#", `\#`, "$", `\$`, "://", `\://`, "www.", `www\.`)
	underscores = regexp.MustCompile(`[[:alnum:]]*_[[:alnum:]_]*`)
	listMarker  = regexp.MustCompile(`^([0-9]*)([-+.)])([-\s]|$)`)
	backquotes  = regexp.MustCompile("`+")
)

// fence returns a run of at least n backquotes that is longer than any in text.
func fence(text string, n int) string {
	for _, run := range backquotes.FindAllString(text, -1) {
		n = max(n, len(run)+1)
	}
	return strings.Repeat("`", n)
}

// codeSpan returns text as inline code. Backquotes in it are preserved, so a command can be pasted as shown.
func codeSpan(text string) string {
	text = format.OneLine(format.Visible(text))
	if f := fence(text, 1); len(f) > 1 {
		return f + " " + text + " " + f
	}
	return "`" + text + "`"
}

// CodeBlock returns text as a fenced code block.
func CodeBlock(text string) string {
	text = strings.TrimSuffix(format.Visible(text), "\n")
	return fence(text, 3) + "\n" + text + "\n" + fence(text, 3)
}

// cell keeps escaped text within its table cell.
func cell(text string) string { return inCell.Replace(text) }

var inCell = strings.NewReplacer("|", `\|`, "\n", " ")
