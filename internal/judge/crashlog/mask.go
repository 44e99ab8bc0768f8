package crashlog

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// A masker replaces the data in a message by "*".
type masker struct {
	nodes  []string
	placed bool // the signature has a place, so it depends less on the names of files
}

const pathElement = `[\pL\pM\d_.@+~%$-]+`

var (
	letters = regexp.MustCompile(`\pL+`)
	word    = regexp.MustCompile(`[\pL\pM\d]+`)
	// token matches a quotation, a URL, a path whose directories may contain spaces, or words joined by punctuation.
	token = regexp.MustCompile(`\bb?'[^' ]*'|(?:\bb|\B)'(?:[^'\\]|\\.)*'\B|"(?:[^"\\]|\\.)*"|` + "`[^`']*[`']|" +
		`\w+://[^\s"']*[^\s"':,.)]|` +
		`\B(?:\.{0,2}|~)/(?:` + pathElement + `(?: \(?` + pathElement + `\)?){0,3}/+)*` + pathElement + `/?|` +
		`[\pL\pM\d_]+(?:(?:[-.:/@+#]+|')[\pL\pM\d_]+)*`)
	fileName   = regexp.MustCompile(`^[^\s@:]+\.[a-z]{2,8}$|^[A-Z]{3,}(?:-\d+)?$`)
	hostName   = regexp.MustCompile(`^[\w.-]+:\d{1,5}$|@|://|\.(?:com|org|net|io|local|internal|example|svc)$`)
	identifier = regexp.MustCompile(`\d|^(?:[a-f]{8,}|[A-F]{8,}|tmp\w{6,8}|localhost|true|false|` + weekdays + `|` + months + `)$`)
	// list matches a list or a map of values.
	list = regexp.MustCompile(`\[[^\[\]]*\]|\{(?:[^{} ][^{}]*)?\}`)
	// predicate matches the words that often follow a name.
	predicate = regexp.MustCompile(`^ (?:is|was|has|does|not|already|of|at)\b`)
	// masks matches neighboring masks, such as those of an address, a time or a list of nodes.
	masks = regexp.MustCompile(`-?\*(?:[\s.,:/_%+\\-]*\*)*`)
)

func (m masker) mask(text string) string {
	text = list.ReplaceAllStringFunc(m.maskTokens(text), func(l string) string {
		if l[0] == '[' && isSentence(l) {
			return l
		}
		return "*"
	})
	return strings.TrimRight(masks.ReplaceAllString(text, "*"), ".!: ")
}

func (m masker) maskTokens(text string) string {
	var out strings.Builder
	end, previous := 0, ""
	for _, at := range token.FindAllStringIndex(text, -1) {
		gap, t := text[end:at[0]], text[at[0]:at[1]]
		end = at[1]
		last := end == len(text) || strings.ContainsAny(text[end:end+1], ":,;.)") || strings.HasPrefix(text[end:], " (")
		named := valueNouns[previous] && (gap == " " || gap == ": " && last)
		masked := "*"
		switch {
		case strings.ContainsAny(t[len(t)-1:], "\"'`"):
			masked = m.maskQuotation(t, previous)
		case gap == "=" && !codeNouns[previous], slices.Contains(m.nodes, t), hostName.MatchString(t) && t[0] != '/':
		case isCommon(t) && !(named && valueNouns[strings.TrimSuffix(t, "s")] && last):
			masked = t
		case named:
		case strings.Contains(t, "/") || fileName.MatchString(t):
			masked = m.maskFile(t)
		case m.placed && !valueNouns[t] && gap == " " && (prepositions[previous] && last ||
			vocabulary[previous] && previous != "the" && predicate.MatchString(text[end:])):
		case m.placed && end == len(text) && gap == ": " && t == strings.ToLower(t):
		default:
			masked = m.maskWords(t, identifier.MatchString(t) || strings.Count(t, ":") == 1)
		}
		out.WriteString(gap + masked)
		previous = strings.ToLower(masked)
	}
	return out.String() + text[end:]
}

// maskQuotation masks quoted data. It keeps code, the names of files, and quoted error messages.
func (m masker) maskQuotation(quotation, previous string) string {
	open := strings.IndexAny(quotation, "\"'`") + 1
	inner := quotation[open : len(quotation)-1]
	switch {
	case open > 1 || valueNouns[previous] && previous != "value":
		return "*"
	case codeNouns[previous], quotation[0] == '`' && (strings.ContainsAny(inner, " (") || inner == "None" || inner == "Err"):
		inner = m.maskWords(inner, false)
	case strings.HasPrefix(inner, "/") || fileName.MatchString(inner) && strings.Contains(inner, "."), previous == "file":
		inner = m.maskFile(inner)
	case isSentence(inner):
		inner = m.maskTokens(strings.ReplaceAll(inner, `\"`, `"`))
	default:
		return "*"
	}
	if inner == "*" {
		return inner
	}
	return quotation[:1] + inner + quotation[len(quotation)-1:]
}

// maskFile returns the name of a file without its directory.
func (m masker) maskFile(name string) string {
	name = path.Base(name)
	stem, extension := strings.TrimSuffix(name, path.Ext(name)), path.Ext(name)
	return m.maskWords(stem, m.placed && stem != strings.ToUpper(stem)) + m.maskWords(extension, false)
}

// maskWords masks the identifiers in a text. If strict is set, it keeps only the words of the vocabulary.
func (m masker) maskWords(text string, strict bool) string {
	if strings.Count(text, "-") == 4 && len(text) == 36 { // a UUID, of which a part may have no digit
		return "*"
	}
	return word.ReplaceAllStringFunc(text, func(w string) string {
		if identifier.MatchString(w) || slices.Contains(m.nodes, w) ||
			strict && (len(w) < 2 || !vocabulary[strings.ToLower(w)]) {
			return "*"
		}
		return w
	})
}

// isSentence reports whether a text looks like a message and not like data.
func isSentence(text string) bool {
	words := strings.Fields(text)
	return len(words) > 1 && !strings.ContainsAny(text[:1], "{<") &&
		slices.ContainsFunc(words, func(w string) bool { return len(w) > 1 && isCommon(strings.Trim(w, ":,.")) })
}

// isCommon reports whether a word is more likely part of a message than a name that was inserted into it.
func isCommon(w string) bool {
	w = strings.ToLower(w)
	if vocabulary[w] || vocabulary[strings.TrimSuffix(w, "s")] || strings.HasSuffix(w, "n't") {
		return true
	}
	return len(w) > 5 && !strings.ContainsFunc(w, func(r rune) bool { return !unicode.IsLetter(r) }) &&
		slices.ContainsFunc([]string{"ed", "tion", "able", "ly"}, func(end string) bool { return strings.HasSuffix(w, end) })
}

func wordSet(words string) map[string]bool {
	set := map[string]bool{}
	for w := range strings.FieldsSeq(words) {
		set[w] = true
	}
	return set
}

var (
	// valueNouns are usually followed by a name or a value.
	valueNouns = wordSet(`account bucket candidate channel client collection command consumer customer database dir directory
		follower got group holder host id input item job key leader lease member name namespace node op owner partition peer
		queue region replica request session shard stream string subject table tenant thread token topic transaction txn user
		value volume want worker`)
	// codeNouns are usually followed by a name from the source code.
	codeNouns = wordSet(`assertion attribute column field function invoke kind method module named option parameter property
		reading setting state status symbol`)
	prepositions = wordSet(`by for from of to on in`)
	// vocabulary holds frequent words of error messages. They are kept even where a name could stand.
	vocabulary = wordSet(`after again ahead already an and append apply are as at backward bad be before behind below beyond
		block body bound broken buffer busy but by byte cache can cannot capacity checkpoint checksum close cluster commit
		config conflict corrupt could count crc cursor db dead deadlock decode delete did died disk does down duplicate during
		empty end entries entry eof epoch error exceed exist failure file flush footer for format found frame from fsync full
		gap gone had has hash have header held i/o id in index input/output into invalid is it journal lack large leak left
		length limit list load lock log long lookup loop lost magic manifest map marker memory meta metadata mismatch missing
		must name negative never new nil no none not null number of offset old on only open or order out overflow overlap page
		parse pointer quorum raft range read ready record recovery replay reset restore rollback schema segment sent sequence
		set short should shutdown size slot snap snapshot stale start startup state still storage stuck sync tail term that
		the timeout to too torn twice type underflow unknown update version vote wal was went were when while with without
		write wrong zero properties undefined`)
)

var errorCode = regexp.MustCompile(`(?i)\b(?:errno|os error|error[ _]code)[ :=]+-?\d+\b`)

// ErrorCode returns a part of a message such as "errno 5", or "". Signatures mask it, although it tells errors apart.
func ErrorCode(message string) string { return errorCode.FindString(message) }
