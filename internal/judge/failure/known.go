package failure

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/judge/crashlog"
	"coup/internal/judge/diagnosis"
	"coup/internal/plaintext"
	"coup/internal/secret"
)

// Table is the name of the TOML table that holds one known failure.
const Table = "known_failures"

// maxLogPattern is the maximum length of an entry's log pattern, in bytes.
const maxLogPattern = 4096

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
	switch k.Signature = retyped(k.Signature); {
	case k.Signature == "":
		return errors.New("signature is missing: copy it from the verdict of a run that shows the failure")
	case strings.TrimSpace(k.Link) == "":
		return errors.New("link is missing: say where the failure is reported or documented")
	case strings.HasSuffix(k.Signature, ": ...") && k.Log == "":
		return fmt.Errorf("the signature %q would hide unrelated failures: make it longer, or add log", k.Signature)
	case !isSignature(k.Signature):
		return fmt.Errorf("no failure can have the signature %q: it may be a title, or come from another release; "+
			"run `coup check` on a run that shows the failure, and copy the entry that it prints", k.Signature)
	case len(k.Log) > maxLogPattern:
		return fmt.Errorf("log has %d bytes, but the limit is %d: match a part of one line", len(k.Log), maxLogPattern)
	case k.Mechanism != "" && !slices.Contains(diagnosis.Mechanisms, k.Mechanism):
		return fmt.Errorf("no outage can have the mechanism %q: use one of %q", k.Mechanism, diagnosis.Mechanisms)
	case slices.Contains(k.Causes, ""):
		return errors.New("causes has an empty string: remove it")
	}
	if _, err := regexp.Compile(k.Log); err != nil {
		return fmt.Errorf("log is not a regular expression: %w", err)
	}
	return nil
}

// unmasked matches a number within the message of a crash. A signal, a place or a line of code may have one.
var unmasked = regexp.MustCompile(`^(?:panic: )?[\pL ]* \d+(?: \pL+){3,}$`)

// isSignature reports whether a text has the form of a signature.
func isSignature(text string) bool {
	if checker, rest, ok := strings.Cut(text, ": "); ok {
		return rest != "" && (checker != "crash" || !unmasked.MatchString(rest)) &&
			!strings.ContainsAny(checker, "0123456789") && checker == strings.ToLower(checker)
	}
	text = strings.TrimSuffix(text, "...")
	for _, circumstance := range circumstances {
		text = strings.TrimSuffix(text, " "+circumstance)
	}
	is := func(k kind) bool { return k.signature == text }
	return text != "" && slices.ContainsFunc(slices.Collect(maps.Values(kinds)), is)
}

// Matches reports whether an entry describes a failure, apart from its variants.
func Matches(k checker.KnownFailure, f checker.Failure) bool {
	return hasVariant(k, identityOf(f)) && (k.Log == "" || hasLog(k, f) && !describesOtherError(k, f))
}

// describesOtherError reports whether an entry for any crash matches only because of another error that the process had
// logged before this one.
func describesOtherError(k checker.KnownFailure, f checker.Failure) bool {
	log, err := regexp.Compile(logPattern(k))
	return err == nil && retyped(k.Signature) == "crash: ..." && !log.MatchString(f.Title) &&
		!log.MatchString(f.Signature) && slices.ContainsFunc(f.Variants, func(v checker.Variant) bool {
		return log.MatchString(v.Signature)
	})
}

func hasVariant(k checker.KnownFailure, v checker.Variant) bool {
	hasCause := func(cause string) bool {
		return len(k.Causes) == 0 || slices.ContainsFunc(k.Causes, func(listed string) bool {
			return covers(listed, cause) || covers(listed, maintenancePrefix.ReplaceAllString(cause, anyMaintenance)) ||
				!k.Strict && covers(listed, maintenancePrefix.ReplaceAllString(cause, ""))
		})
	}
	if len(k.Causes) == 0 && k.Log == "" && placeless.MatchString(retyped(k.Signature)) {
		return false
	}
	if k.Mechanism != "" && k.Mechanism != v.Mechanism {
		return false
	}
	if v.PriorCause != "" && !hasCause(v.Cause) {
		prior := v
		if prior.Cause, prior.PriorCause = v.PriorCause, ""; hasVariant(k, prior) {
			return true
		}
	}
	if !k.Strict && v.Cause == partitionAndKill && hasCause(Partition) { // its former name
		v.Cause = Partition
	}
	if v.CauseAlias != "" && hasCause(v.CauseAlias) {
		v.Cause = v.CauseAlias
	}
	return coversSignature(k, v) && hasCause(v.Cause) ||
		coversFormer(k, v) && !wasTooBroad(k, v) && (hasCause(v.FormerCause) || hasCause(v.Cause))
}

func coversSignature(k checker.KnownFailure, v checker.Variant) bool {
	return covers(k.Signature, v.Signature) || v.Alias != "" && covers(k.Signature, v.Alias)
}

func coversFormer(k checker.KnownFailure, v checker.Variant) bool {
	return !k.Strict && covers(k.Signature, v.FormerSignature)
}

// covers reports whether a signature or cause of an entry equals a text, or ends in "..." and is a prefix of it.
func covers(listed, text string) bool {
	listed = secret.Replace(listed, "*") // an entry may be older than the redaction of the logs
	listed, text = retyped(listed), retyped(secret.Replace(text, "*"))
	prefix, open := strings.CutSuffix(listed, "...")
	matches := func(text string) bool { return listed == text || open && strings.HasPrefix(text, prefix) }
	return matches(text) || matches(formerFaultNames.Replace(text))
}

// CoversStaleOrLost reports whether the signature of an entry matches stale values or lost writes.
func CoversStaleOrLost(signature string) bool {
	return covers(signature, staleValue) || covers(signature, lostWrite)
}

// retyped undoes what copying through a terminal, a web page or a word processor does to a signature or a cause.
func retyped(text string) string { return typography.Replace(plaintext.SingleSpaced(text)) }

var typography = strings.NewReplacer("…", "...", "“", `"`, "”", `"`, "‘", "'", "’", "'")

// logPattern returns an entry's log without the line break that ends a multi-line string, which no line contains.
func logPattern(k checker.KnownFailure) string { return cmp.Or(strings.Trim(k.Log, "\n"), k.Log) }

func lists(known []checker.KnownFailure, v checker.Variant) bool {
	return slices.ContainsFunc(known, func(k checker.KnownFailure) bool { return hasVariant(k, v) })
}

func hasLog(k checker.KnownFailure, f checker.Failure) bool {
	lines := f.Proof
	suspects := slices.Clip(f.Suspects[:min(1, len(f.Suspects))])
	if f.PriorSuspect != nil {
		suspects = append(suspects, *f.PriorSuspect)
	}
	for _, s := range suspects {
		lines = slices.Concat(lines, []string{s.Text, SpellOutPoints(s.Text), SuspectText(s)}, s.Log)
	}
	log, err := regexp.Compile(logPattern(k))
	return err == nil && slices.ContainsFunc(lines, func(line string) bool {
		return log.MatchString(line) && !isOtherMessage(f, line)
	})
}

// isOtherMessage reports whether a line near a `broken` message is another one with the same signature. That is a
// symptom of its own, so an entry for it says nothing about f.
func isOtherMessage(f checker.Failure, line string) bool {
	if f.Kind != record.AnomalyCorruptState || len(f.Proof) < 2 || line == f.Proof[1] {
		return false
	}
	hasSignature := func(line string) bool {
		return "crash: "+crashlog.Identify(crashlog.Crash{Message: line}).Signature == f.Signature
	}
	return hasSignature(f.Proof[1]) && hasSignature(line)
}

// unlisted returns the index of the first variant of a failure that no entry lists, or -1.
func unlisted(f checker.Failure, known []checker.KnownFailure) int {
	return slices.IndexFunc(f.Variants, func(v checker.Variant) bool {
		// Another error of the same process shares the failure's log. Any other variant has a log of its own, which
		// wouldHide has matched.
		sharesLog := IsCrash(f) && strings.HasPrefix(v.Signature, "crash: ") && v.Signature != f.Signature
		return !slices.ContainsFunc(known, func(k checker.KnownFailure) bool {
			return hasVariant(k, v) && (k.Log == "" || !sharesLog || hasLog(k, f))
		})
	})
}

// ListsStaleValues reports whether an entry covers stale values. Only a run with final reads can tell all of those from
// lost writes.
func ListsStaleValues(known []checker.KnownFailure) bool {
	return slices.ContainsFunc(known, func(k checker.KnownFailure) bool {
		return strings.HasPrefix(retyped(k.Signature), staleValue)
	})
}

// Label sets Known on each failure that entries describe with all its variants, and clears it on the others.
func Label(failures []checker.Failure, known []checker.KnownFailure) {
	for i, f := range failures {
		failures[i].Known = ""
		j := slices.IndexFunc(known, func(k checker.KnownFailure) bool { return k.Signature == f.Signature && Matches(k, f) })
		if j < 0 {
			j = slices.IndexFunc(known, func(k checker.KnownFailure) bool { return Matches(k, f) })
		}
		if j >= 0 && unlisted(f, known) < 0 {
			failures[i].Known = known[j].Link
		}
	}
}

// NearMisses explains why entries with the signature of an unknown failure do not match it.
func NearMisses(failures []checker.Failure, known []checker.KnownFailure) (sentences []string) {
	for _, f := range failures {
		for _, k := range known {
			if !coversSignature(k, identityOf(f)) && !coversFormer(k, identityOf(f)) || f.Known != "" {
				continue
			}
			var text string
			switch i := unlisted(f, known); {
			case !coversSignature(k, identityOf(f)) && wasTooBroad(k, identityOf(f)):
				text = fmt.Sprintf("The known failure %s no longer covers this failure, because its signature also stood for "+
					"unrelated ones. The signature is now %s.", k.Link, tomlString(f.Signature))
			case k.Mechanism != "" && k.Mechanism != f.Mechanism:
				text = fmt.Sprintf("The known failure %s has the same signature, but another mechanism. If this is the same "+
					"bug, remove its mechanism.", k.Link)
			case !hasVariant(k, identityOf(f)):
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

// Format returns entries as lines of TOML, with an empty line after each entry.
func Format(entries []checker.KnownFailure) (lines []string) {
	for _, k := range entries {
		var causes []string
		for _, cause := range k.Causes {
			causes = append(causes, tomlString(cause))
		}
		lines = append(lines, "[["+Table+"]]", "signature = "+tomlString(k.Signature))
		if len(causes) > 0 {
			lines = append(lines, "causes = ["+strings.Join(causes, ", ")+"]")
		}
		if k.Mechanism != "" {
			lines = append(lines, "mechanism = "+tomlString(k.Mechanism))
		}
		if k.Log != "" {
			lines = append(lines, "log = "+tomlString(k.Log))
		}
		if k.Strict {
			lines = append(lines, "strict = true")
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
