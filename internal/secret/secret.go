// Package secret removes passwords and tokens from text that coup stores or prints.
//
// The process has one set of secrets, which starts with those of its environment. [Redact], [JSON] and [Stream] mask
// them where text is written. A value that could be an ordinary word, such as "postgres", is masked only where it is
// labeled as a secret, because masking it everywhere would corrupt names, paths and messages.
package secret

import (
	"regexp"
	"slices"
	"strings"
)

// Mask stands in for a secret.
const Mask = "[redacted]"

// spelledOut matches a password in a URL or a connection string, but not a variable that stands for one. The
// groups are the text before and after it.
var spelledOut = []*regexp.Regexp{
	regexp.MustCompile(`(://[^\s:/]*:)[^\s$]\S*(@)`),
	regexp.MustCompile(`(?i)((?:password|passwd|pwd)=)(?:'[^']*'|[^\s&"'$\\][^\s&"']*)()`),
}

// Scrub masks the passwords in URLs and connection strings that a user has typed, even in malformed ones. It may mask
// too much for a log, which needs [Redact].
func Scrub(text string) string {
	for _, pattern := range spelledOut {
		text = pattern.ReplaceAllString(text, "${1}"+Mask+"${2}")
	}
	return text
}

// A Redactor masks the passwords with which coup itself logs in, however short they are. It is meant for the errors of
// those logins.
type Redactor struct{ known *regexp.Regexp }

// NewRedactor returns a Redactor for the given secrets, in plain text and in their common encodings. It also adds them
// to the secrets of the process.
func NewRedactor(secrets ...string) Redactor {
	forms := []string{regexp.QuoteMeta(Mask)}
	for _, s := range slices.Compact(slices.Sorted(slices.Values(secrets))) {
		if s != "" {
			Add("", s)
			forms = append(forms, "("+strings.Join(patterns(s), "|")+")")
		}
	}
	known := regexp.MustCompile(strings.Join(forms, "|"))
	known.Longest() // one secret may begin with another
	return Redactor{known}
}

// Text returns text without the Redactor's secrets, and without those that [Redact] and [Scrub] find.
func (r Redactor) Text(text string) string {
	return Scrub(Redact(r.known.ReplaceAllLiteralString(text, Mask)))
}

// Error returns err with a redacted message. The result wraps err.
func (r Redactor) Error(err error) error {
	if err == nil {
		return err
	}
	return redacted{r.Text(err.Error()), err}
}

type redacted struct {
	text  string
	cause error
}

func (r redacted) Error() string { return r.text }
func (r redacted) Unwrap() error { return r.cause }
