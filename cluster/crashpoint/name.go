package crashpoint

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// Names are stored in coverage files. A change that gives a stored name another meaning needs a new coverage.Version.

// nameless stands for the path of a file that was deleted or replaced while it was open.
const nameless = "(deleted)"

const (
	templateWords = 8   // of a log line that form the name of its crash point
	maxName       = 200 // bytes
)

// isVariable reports whether a run of letters and digits looks like a number, a hash or a random name.
func isVariable(word string) bool {
	var caseChanges int
	var previous rune
	for _, r := range word {
		if unicode.IsDigit(r) {
			return true
		}
		if unicode.IsLower(previous) && unicode.IsUpper(r) {
			caseChanges++
		}
		previous = r
	}
	hexadecimal := len(word) >= 8 && strings.Trim(word, "abcdefABCDEF") == ""
	return hexadecimal || caseChanges > 0 && len(word) < 4*(caseChanges+1) // CamelCase has longer parts
}

func isWordRune(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }

// randomSuffix matches a word of mixed case that a hyphen joins to a word with a digit, as in S-R3F-VuanJqeh. The word
// alone may look like CamelCase, but in that position it is the random part of an ID.
var randomSuffix = regexp.MustCompile(`(\d[[:alnum:]]*-)[A-Za-z]*(?:[a-z][A-Z]|[A-Z][a-z])[A-Za-z]*\b`)

// generalize replaces variable words by #. Punctuation other than keep becomes other.
// Commas, colons and equals signs never remain, because they have a meaning in --faults.
func generalize(text, keep string, other rune) string {
	var out strings.Builder
	for text = randomSuffix.ReplaceAllString(text, "${1}0"); text != ""; {
		end := strings.IndexFunc(text, func(r rune) bool { return !isWordRune(r) })
		if end < 0 {
			end = len(text)
		}
		switch {
		case end == 0 && strings.IndexByte(keep, text[0]) >= 0:
			out.WriteByte(text[0])
		case end == 0:
			out.WriteRune(other)
		case isVariable(text[:end]):
			out.WriteByte('#')
		default:
			out.WriteString(text[:end])
		}
		text = text[max(end, 1):]
	}
	return out.String()
}

var variableRun = regexp.MustCompile(`#([-_.]?#)+`)

// pathPattern returns the pattern of a file's path.
func pathPattern(path string) string {
	if path == "" {
		return nameless
	}
	return variableRun.ReplaceAllString(generalize(path, "/._-#", '_'), "#")
}

var (
	quoted     = regexp.MustCompile(`"[^"]*"|\B'[^']*'`)
	logfmtText = regexp.MustCompile(`\b(?:msg|message)="([^"]*)"`)
	dateWords  = strings.Fields("jan feb mar apr may jun jul aug sep oct nov dec mon tue wed thu fri sat sun utc am pm")
)

// message returns the message of a structured log line, or the line without its quoted values.
func message(line string) string {
	if strings.HasPrefix(line, "{") {
		var fields struct{ Msg, Message string }
		if json.Unmarshal([]byte(line), &fields) == nil && fields.Msg+fields.Message != "" {
			return cmp.Or(fields.Msg, fields.Message)
		}
	}
	if found := logfmtText.FindStringSubmatch(line); found != nil {
		return found[1]
	}
	return quoted.ReplaceAllString(line, " ")
}

// constantWords returns the words of a text that are neither variable nor part of a date, in lower case.
func constantWords(text, keep string) []string {
	return slices.DeleteFunc(strings.Fields(strings.ToLower(generalize(text, keep, ' '))), func(word string) bool {
		return word == "#" || slices.Contains(dateWords, word)
	})
}

// LogPoint returns the crash point of a log line, or "" if the line has no constant words.
func LogPoint(line string) string {
	words := constantWords(message(line), "")
	if len(words) == 0 {
		return ""
	}
	return shorten(string(Log) + " " + strings.Join(words[:min(len(words), templateWords)], " "))
}

func shorten(text string) string {
	return strings.TrimSpace(strings.ToValidUTF8(text[:min(len(text), maxName)], ""))
}

// Match reports whether a pattern matches a crash point. The operations must be equal. The rest of the pattern must
// occur in the name, starting at a word or path element and ending at the end of a word or path. In a pattern, *
// matches any text and a word with digits matches any such word. Case is ignored.
func Match(pattern, point string) bool {
	return OpOf(pattern) == OpOf(point) && compile(pattern).MatchString(operand(point))
}

// operand returns a name without its operation.
func operand(name string) string {
	_, rest, _ := strings.Cut(name, " ")
	return strings.TrimSpace(rest)
}

// compile returns the expression that matches the operands of the points that a pattern matches.
func compile(pattern string) *regexp.Regexp {
	text := operand(pattern)
	if OpOf(pattern) == Log {
		text = strings.Join(constantWords(text, "*"), " ")
	} else {
		path, qualifier, qualified := strings.Cut(text, " (")
		text = variableRun.ReplaceAllString(generalize(path, "/._-#*() ", '_'), "#")
		if qualified {
			text += " (" + strings.ToLower(strings.ToValidUTF8(qualifier, ""))
		}
	}
	text = strings.ReplaceAll(regexp.QuoteMeta(cmp.Or(text, "*")), `\*`, ".*")
	return regexp.MustCompile(`(?i)(^|[ /])` + text + `($| )`)
}

// Closest returns up to n of the points, those most similar to the pattern first.
func Closest(pattern string, points []string, n int) []string {
	wanted := trigrams(strings.ToLower(pattern))
	score := map[string]float64{}
	for _, point := range points {
		has, shared := trigrams(strings.ToLower(point)), 0
		for t := range has {
			if wanted[t] {
				shared++
			}
		}
		score[point] = float64(shared) / float64(1+len(wanted)+len(has))
		if OpOf(point) == OpOf(pattern) {
			score[point] += 0.1
		}
	}
	points = slices.Clone(points)
	slices.SortFunc(points, func(a, b string) int { return cmp.Or(cmp.Compare(score[b], score[a]), cmp.Compare(a, b)) })
	return points[:min(n, len(points))]
}

func trigrams(text string) map[string]bool {
	all := map[string]bool{}
	for i := 0; i+3 <= len(text); i++ {
		all[text[i:i+3]] = true
	}
	return all
}

// A namer names the calls of one run of a node's process. The first calls on a file are crash points of their own,
// because they write headers and complete recovery, and the steady state would hide them.
type namer struct {
	files    map[string]*fileState // by path
	lastName Op                    // the latest operation that changed a name, until a directory is synced
}

type fileState struct {
	pattern string
	isNew   bool // it got its name since the node started
	calls   map[Op]int
}

// maxFiles bounds the memory of a namer. Files in a directory that is renamed are otherwise never forgotten.
const maxFiles = 10_000

func (n *namer) track(path string, isNew bool) *fileState {
	if n.files == nil || len(n.files) >= maxFiles {
		n.files = map[string]*fileState{}
	}
	f := &fileState{pattern: pathPattern(path), isNew: isNew, calls: map[Op]int{}}
	n.files[path] = f
	return f
}

// isNew reports whether a path is known to have got its name since the node started.
func (n *namer) isNew(path string) bool { return n.files[path] != nil && n.files[path].isNew }

// name returns the crash point of a call.
func (n *namer) name(c Call) string {
	switch c.Op {
	case Write, Fsync, Truncate, Allocate:
		f := n.files[c.Path]
		if f == nil {
			f = n.track(c.Path, false)
		}
		f.calls[c.Op]++
		return shorten(string(c.Op) + " " + f.pattern + f.qualifier(c.Op))
	case SyncDir:
		name := string(c.Op) + " " + pathPattern(c.Path)
		if n.lastName != "" {
			name, n.lastName = name+" (after "+string(n.lastName)+")", ""
		}
		return shorten(name)
	}
	n.lastName = c.Op
	name := string(c.Op) + " " + pathPattern(c.Path)
	switch c.Op {
	case Create, Mkdir:
		n.track(c.Path, true)
	case Rename, Unlink, Rmdir:
		delete(n.files, c.Path)
		delete(n.files, "")
	}
	if c.To != "" {
		name += " to " + n.track(c.To, true).pattern
	}
	return shorten(name)
}

func (f *fileState) qualifier(op Op) string {
	switch count := f.calls[op]; {
	case count == 1 && f.isNew:
		return " (new 1st)"
	case count == 2 && f.isNew:
		return " (new 2nd)"
	case count == 1:
		return " (old 1st)"
	}
	return ""
}
