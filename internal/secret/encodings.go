package secret

import (
	"encoding/base64"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// minEncoded is the length from which a secret is also masked in base64 and hexadecimal. A shorter one would match
// unrelated text.
const minEncoded = 6

// patterns returns regular expressions for a secret in its encodings. Encoders disagree on which characters to escape,
// and their output is often quoted again, so each character may have any of its forms.
func patterns(secret string) []string {
	var escaped strings.Builder
	for rest := secret; rest != ""; {
		r, size := utf8.DecodeRuneInString(rest)
		escaped.WriteString(characterPattern(r, rest[:size]))
		rest = rest[size:]
	}
	all := []string{escaped.String()}
	if len(secret) < minEncoded {
		return all
	}
	alphabets := strings.NewReplacer("+", "[-+]", "/", "[_/]")
	for _, text := range inBase64(secret) {
		all = append(all, alphabets.Replace(text))
	}
	return append(all, fmt.Sprintf("(?i:%x)", secret))
}

// inBase64 returns a secret in base64 at each alignment. It may follow other bytes, as in HTTP's basic authentication.
func inBase64(secret string) (all []string) {
	for offset := range 3 {
		text := base64.RawStdEncoding.EncodeToString(append(make([]byte, offset), secret...))
		all = append(all, text[(offset*8+5)/6:(offset+len(secret))*8/6])
	}
	return all
}

// hints returns, for each encoding of a secret, the parts that a text with that encoding contains. Looking for those is
// much faster than applying the patterns.
func hints(secret string) (all [][]string) {
	for _, form := range append(inBase64(secret), secret, fmt.Sprintf("%x", secret), fmt.Sprintf("%X", secret)) {
		parts := strings.FieldsFunc(form, func(r rune) bool { return !isAlphanumeric(r) }) // encoders escape the rest
		slices.SortStableFunc(parts, func(a, b string) int { return len(b) - len(a) })
		all = append(all, parts)
	}
	return all
}

func isAlphanumeric(r rune) bool {
	return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9'
}

// percentDecoded returns the password for which a part of a URL stands, or "" if that is malformed.
func percentDecoded(text string) string {
	decoded, _ := url.PathUnescape(text)
	return decoded
}

// namedEscapes holds the forms that are not derived from a character's number.
var namedEscapes = map[rune]string{'&': `&(?:amp;)+`, '<': `&lt;`, '>': `&gt;`, '"': `&quot;|""`, ' ': `\+|%2[Bb]`,
	'\'': `&apos;|''|'\\+''|'\\*"'\\*"'`, '\n': `\\+n`, '\r': `\\+r`, '\t': `\\+t`, '\b': `\\+b`, '\f': `\\+f`}

// characterPattern matches a character, whose bytes are raw, in URLs, JSON, XML, SQL, shells and string literals.
func characterPattern(r rune, raw string) string {
	if isAlphanumeric(r) {
		return fmt.Sprintf("(?:%c|(?i:%%%02x))", r, r)
	}
	var bytes, units string
	for _, b := range []byte(raw) {
		bytes += fmt.Sprintf(`(?:(?:%%(?:25)*|\\+x)%02x|\\+%03o)`, b, b)
	}
	for _, unit := range utf16.Encode([]rune{r}) {
		units += fmt.Sprintf(`\\+u%04x`, unit)
	}
	forms := fmt.Sprintf(`\\*%s|(?i:%s|%s|\\+[ux]0*%x|\\+u\{%[4]x\}|&#x0*%[4]x;|&#0*%[4]d;)`,
		regexp.QuoteMeta(string(r)), bytes, units, r)
	if named := namedEscapes[r]; named != "" {
		forms += "|" + named
	}
	return "(?:" + forms + ")"
}
