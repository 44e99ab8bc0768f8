package secret

import (
	"regexp"
	"slices"
	"strings"
)

// A span is a part of a text, in bytes.
type span struct{ from, to int }

// find returns the parts of text to mask, in order and without overlap.
func (s *set) find(text string) []span {
	var values []span
	for _, v := range s.values {
		values = append(values, v.find(text)...)
	}
	found := append(labeledPasswords(text), values...)
	if len(found) == 0 {
		return nil
	}
	hidden := make([]bool, len(text))
	mark := func(spans []span, hide bool) {
		for _, at := range spans {
			for i := at.from; i < at.to; i++ {
				hidden[i] = hide
			}
		}
	}
	mark(found, true)
	for _, phrase := range s.kept {
		mark(slices.DeleteFunc(occurrences(text, phrase), func(at span) bool { // as a part of a secret, it means nothing
			return slices.ContainsFunc(values, func(v span) bool { return v != at && v.from <= at.from && at.to <= v.to })
		}), false)
	}
	for _, at := range masks.FindAllStringIndex(text, -1) {
		mark([]span{{at[0], at[1]}}, false)
	}
	found = nil
	for i, hide := range hidden {
		switch {
		case hide && i > 0 && hidden[i-1]:
			found[len(found)-1].to++
		case hide:
			found = append(found, span{i, i + 1})
		}
	}
	return found
}

func occurrences(text, part string) (found []span) {
	for from := 0; ; {
		i := strings.Index(text[from:], part)
		if i < 0 {
			return found
		}
		from += i + len(part)
		found = append(found, span{from - len(part), from})
	}
}

// label matches the end of the text before a value that is presented as a secret.
var label = regexp.MustCompile(`(?i)(?:(?:password|passwd|pass|pwd|secret|token|[_-]key|_auth)\\?["']?(?:\s*[:=]\s*|, )|` +
	`-(?:password|\w*pass|secret|token) |(?:password|identified by) \\?["'])\\?["']?$`)

func (v *value) find(text string) (found []span) {
	if !v.distinctive {
		return slices.DeleteFunc(occurrences(text, v.text), func(at span) bool {
			return at.to < len(text) && isAlphanumeric(rune(text[at.to])) || !v.isLabeledBy(text[:at.from])
		})
	}
	if !v.mayBeIn(text) {
		return nil
	}
	found = occurrences(text, v.text) // it may have several lines
	offset := 0
	for line := range strings.Lines(text) {
		if v.mayBeIn(line) { // the pattern is slow
			for _, at := range v.pattern().FindAllStringIndex(line, -1) {
				found = append(found, span{offset + at[0], offset + at[1]})
			}
		}
		offset += len(line)
	}
	return found
}

// isLabeledBy reports whether the text before an occurrence ends in a label, or in the name of the variable.
func (v *value) isLabeledBy(before string) bool {
	name := strings.TrimRight(before, `\"' :=`)
	return v.name != "" && strings.HasSuffix(name, v.name) && strings.ContainsAny(before[len(name):], ":=") ||
		label.MatchString(before[max(0, len(before)-32):])
}

func (v *value) mayBeIn(text string) bool {
	return slices.ContainsFunc(v.hints, func(parts []string) bool {
		return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(text, part) })
	})
}

// These match at the beginning of a text, and their group is a password. They end at the punctuation of JSON and of
// lists, and skip variables, placeholders and masks.
var (
	userInfo     = regexp.MustCompile(`^[^\s:/"'@,\[]*:([^\s/"\\<>$*{\[][^\s/"\\<>]*)@`)
	withSlash    = regexp.MustCompile(`^[\w.%+-]*:([^\s/"\\<>$*{\[@][^\s"\\<>@,]*)@`)
	port         = regexp.MustCompile(`^\d{2,5}[/?#,;|')]`)
	portInList   = regexp.MustCompile(`^\d+[,;|')]`)
	settingValue = regexp.MustCompile(`^(?:'([^'\n]+)'|"([^\s",:}\]][^"\n]*)"|([^\s&"'$\\*{\[<=/,;)][^\s&"'\\,;)}\]]*))`)
)

// mysqlLogin matches a login in the format of Go's MySQL driver. The group is the password.
var mysqlLogin = regexp.MustCompile(`\w:([^\s/"'\\$*{\[][^\s"'\\]*?)@(?:tcp|unix)\(`)

// labeledPasswords finds the passwords of URLs and connection strings. It runs on every log line, so it applies the
// patterns only where they can match.
func labeledPasswords(text string) (found []span) {
	if strings.Contains(text, "@") {
		for _, at := range occurrences(text, "://") {
			m := userInfo.FindStringSubmatchIndex(text[at.to:])
			if m == nil {
				if m = withSlash.FindStringSubmatchIndex(text[at.to:]); m != nil && port.MatchString(text[at.to+m[2]:]) {
					continue
				}
			}
			if m != nil && !portInList.MatchString(text[at.to+m[2]:]) {
				found = append(found, span{at.to + m[2], at.to + m[3]})
			}
		}
	}
	if strings.Contains(text, "@tcp(") || strings.Contains(text, "@unix(") {
		for _, m := range mysqlLogin.FindAllStringSubmatchIndex(text, -1) {
			found = append(found, span{m[2], m[3]})
		}
	}
	for end := 0; ; {
		i := strings.IndexByte(text[end:], '=')
		if i < 0 {
			return found
		}
		name := text[end : end+i]
		end += i + 1
		if !endsWith(name, "password") && !endsWith(name, "passwd") && !endsWith(name, "pwd") {
			continue
		}
		m := settingValue.FindStringSubmatchIndex(text[end:])
		for group := 2; group < len(m); group += 2 {
			if m[group] >= 0 {
				found = append(found, span{end + m[group], end + m[group+1]})
			}
		}
	}
}

func endsWith(text, word string) bool {
	return len(text) >= len(word) && strings.EqualFold(text[len(text)-len(word):], word)
}
