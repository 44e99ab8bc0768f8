package failure

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"coup/checker"
	"coup/internal/plaintext"
)

// Table is the name of the TOML table that holds one known failure.
const Table = "known_failures"

// placeholderLink is the link of a printed entry, which the user has to replace.
const placeholderLink = "https://example.com/replace-with-the-bug-report"

// Validate returns an error for the first entry that is incomplete or can never match.
func Validate(known []checker.KnownFailure) error {
	for i, k := range known {
		if err := validate(k); err != nil {
			return fmt.Errorf("%s, entry %d: %w", Table, i+1, err)
		}
	}
	return nil
}

func validate(k checker.KnownFailure) error {
	switch {
	case strings.TrimSpace(k.Signature) == "":
		return errors.New("signature is missing: copy it from the verdict of a run that shows the failure")
	case strings.TrimSpace(k.Link) == "":
		return errors.New("link is missing: say where the failure is reported or documented")
	case strings.HasSuffix(k.Signature, ": ...") && k.Log == "":
		return fmt.Errorf("the signature %q would hide unrelated failures: make it longer, or add log", k.Signature)
	case !isSignature(k.Signature):
		return fmt.Errorf("no failure can have the signature %q: it may be a title, or come from another release; "+
			"run `coup check` on a run that shows the failure, and copy the entry that it prints", k.Signature)
	case slices.Contains(k.Causes, ""):
		return errors.New("causes has an empty string: remove it")
	}
	if _, err := regexp.Compile(k.Log); err != nil {
		return fmt.Errorf("log is not a regular expression: %w", err)
	}
	return nil
}

// isSignature reports whether a text has the form of a signature.
func isSignature(text string) bool {
	if checker, rest, ok := strings.Cut(text, ": "); ok {
		return rest != "" && (checker != "crash" || !strings.ContainsAny(rest, "0123456789")) &&
			!strings.ContainsAny(checker, "0123456789") && checker == strings.ToLower(checker)
	}
	text = strings.TrimSuffix(text, "...")
	for _, circumstance := range circumstances {
		text = strings.TrimSuffix(text, " "+circumstance)
	}
	is := func(p pattern) bool { return p.anomaly == text }
	return text == lostWrite || text == badMembership ||
		slices.ContainsFunc(slices.Concat(historyPatterns, outagePatterns), is)
}

// Matches reports whether an entry describes a failure, apart from its variants.
func Matches(k checker.KnownFailure, f checker.Failure) bool {
	return hasVariant(k, checker.Variant{Signature: f.Signature, Cause: f.Cause}) && (k.Log == "" || hasLog(k, f))
}

func hasVariant(k checker.KnownFailure, v checker.Variant) bool {
	isCause := func(cause string) bool { return covers(cause, v.Cause) }
	return covers(k.Signature, v.Signature) && (len(k.Causes) == 0 || slices.ContainsFunc(k.Causes, isCause))
}

// covers reports whether a signature or cause of an entry equals a text, or ends in "..." and is a prefix of it.
func covers(listed, text string) bool {
	prefix, open := strings.CutSuffix(listed, "...")
	return listed == text || open && strings.HasPrefix(text, prefix)
}

func lists(known []checker.KnownFailure, v checker.Variant) bool {
	return slices.ContainsFunc(known, func(k checker.KnownFailure) bool { return hasVariant(k, v) })
}

func hasLog(k checker.KnownFailure, f checker.Failure) bool {
	lines := f.Proof
	if len(f.Suspects) > 0 {
		lines = slices.Concat(lines, []string{f.Suspects[0].Text}, f.Suspects[0].Log)
	}
	log, err := regexp.Compile(k.Log)
	return err == nil && slices.ContainsFunc(lines, log.MatchString)
}

// unlisted returns the index of the first variant of a failure that no entry lists, or -1.
func unlisted(f checker.Failure, known []checker.KnownFailure) int {
	return slices.IndexFunc(f.Variants, func(v checker.Variant) bool { return !lists(known, v) })
}

// Label sets Known on each failure that entries describe with all its variants, and clears it on the others.
func Label(failures []checker.Failure, known []checker.KnownFailure) {
	for i, f := range failures {
		failures[i].Known = ""
		j := slices.IndexFunc(known, func(k checker.KnownFailure) bool { return Matches(k, f) })
		if j >= 0 && unlisted(f, known) < 0 {
			failures[i].Known = known[j].Link
		}
	}
}

// NearMisses explains why entries with the signature of an unknown failure do not match it.
func NearMisses(failures []checker.Failure, known []checker.KnownFailure) (sentences []string) {
	for _, f := range failures {
		for _, k := range known {
			if !covers(k.Signature, f.Signature) || f.Known != "" {
				continue
			}
			var text string
			switch i := unlisted(f, known); {
			case !hasVariant(k, checker.Variant{Signature: f.Signature, Cause: f.Cause}):
				text = fmt.Sprintf("The known failure %s has the same signature, but another cause. If this is the same bug, "+
					"add %s to its causes.", k.Link, tomlString(f.Cause))
			case Matches(k, f) && i >= 0:
				text = fmt.Sprintf("The known failure %s does not cover the symptoms with the signature %s and the cause %s.",
					k.Link, tomlString(f.Variants[i].Signature), tomlString(f.Variants[i].Cause))
			default:
				text = fmt.Sprintf("The known failure %s has the same signature, but its log matches no line here.", k.Link)
			}
			if !slices.Contains(sentences, text) {
				sentences = append(sentences, text)
			}
		}
	}
	return sentences
}

// Entries returns the lines of TOML that list the unknown failures as known, with one entry for each group of
// [Distinguish].
func Entries(failures []checker.Failure) []string {
	var entries []checker.KnownFailure
	for _, group := range Distinguish(failures) {
		entry := checker.KnownFailure{Signature: failures[group[0]].Signature, Link: placeholderLink}
		for _, i := range group {
			if !slices.Contains(entry.Causes, failures[i].Cause) {
				entry.Causes = append(entry.Causes, failures[i].Cause)
			}
		}
		if failures[group[0]].Known == "" {
			entries = append(entries, entry)
		}
	}
	return Format(entries)
}

// Format returns entries as lines of TOML, with an empty line after each entry.
func Format(entries []checker.KnownFailure) (lines []string) {
	for _, k := range entries {
		var causes []string
		for _, cause := range k.Causes {
			causes = append(causes, tomlString(cause))
		}
		lines = append(lines, "[["+Table+"]]", "signature = "+tomlString(k.Signature),
			"causes = ["+strings.Join(causes, ", ")+"]")
		if k.Log != "" {
			lines = append(lines, "log = "+tomlString(k.Log))
		}
		lines = append(lines, "link = "+tomlString(k.Link), "")
	}
	return lines
}

// ReadFile reads a TOML file that holds nothing but known failures.
func ReadFile(path string) ([]checker.KnownFailure, error) {
	text, err := plaintext.ReadConfig(path)
	if err != nil {
		return nil, err
	}
	var file struct {
		Known []checker.KnownFailure `toml:"known_failures"`
	}
	if err = plaintext.DecodeTOML(text, &file); err == nil {
		err = Validate(file.Known)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return file.Known, nil
}

// tomlString quotes a text with the escapes that TOML and terminals both accept.
func tomlString(text string) string {
	var b strings.Builder
	for _, r := range text {
		switch {
		case r == '"' || r == '\\':
			b.WriteString(`\` + string(r))
		case strconv.IsPrint(r):
			b.WriteRune(r)
		default:
			fmt.Fprintf(&b, `\U%08X`, r)
		}
	}
	return `"` + b.String() + `"`
}
