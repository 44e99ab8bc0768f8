package failure

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"coup/checker"
	"coup/internal/judge/crashlog"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// placeholderLink is the link of a printed entry, which the user has to replace.
const placeholderLink = "https://example.com/replace-with-the-bug-report"

// distinction returns whether an entry can tell a symptom from other bugs without a rerun, and the pattern for its log.
func (s *symptom) distinction() (specific bool, log string) {
	switch d, f := s.damage, s.suspect(); {
	case s.specific:
		return true, ""
	case d.file != "":
		return true, patternOfFile(d.file)
	case d.origin != nil && s.role != crash:
		return true, patternOf(d.warning)
	case f == nil: // that it needs no fault was observed
		return !s.uncertain && s.role != crash && s.role != summary, ""
	case s.anomaly == lostWrite:
		for _, node := range slices.Concat(s.nodes, f.killed) {
			if files, _ := f.lostFiles(node, s); len(files) == 1 && strings.Contains(f.losses(s), files[0].Path) {
				return false, patternOfFile(path.Base(files[0].Path))
			}
		}
	}
	return false, ""
}

// patternOf returns a regular expression for the words of a text that do not vary between runs.
func patternOf(text string) string {
	words := word.FindAllString(mask(strings.ToValidUTF8(text[:min(len(text), longest)], ""), nil), -1)
	return strings.Join(words, ".*")
}

// patternOfFile returns a regular expression for the name of a file, with any numbers. Words alone would not do:
// "7.log" would match any line with "log" or "catalog".
func patternOfFile(name string) string {
	pattern := regexp.QuoteMeta(strings.ToValidUTF8(name, "\uFFFD"))
	pattern = word.ReplaceAllStringFunc(pattern, func(w string) string {
		switch {
		case mask(w, nil) == w || !asciiWord.MatchString(w):
			return w
		case w == name: // nothing else would be left of it
			return digits.ReplaceAllLiteralString(w, `\d+`)
		}
		return `\w+`
	})
	if asciiWord.MatchString(name[:1]) {
		pattern = `\b` + pattern
	}
	if asciiWord.MatchString(name[len(name)-1:]) {
		pattern += `\b`
	}
	return pattern
}

var asciiWord, digits = regexp.MustCompile(`^\w+$`), regexp.MustCompile(`\d+`)

// patternOfErrorCode returns a regular expression for the error number of a crash, or "" if it has none. The signature
// masks that number like any other, although another one means another error.
func patternOfErrorCode(f checker.Failure) string {
	code := crashlog.ErrorCode(f.Title)
	if pattern := code + `\b`; code != "" && IsCrash(f) && hasLog(checker.KnownFailure{Log: pattern}, f) {
		return pattern
	}
	return ""
}

// DifferInErrorCode reports whether two crashes name different error numbers, and so need an entry each.
func DifferInErrorCode(a, b checker.Failure) bool {
	first, second := crashlog.ErrorCode(a.Title), crashlog.ErrorCode(b.Title)
	return IsCrash(a) && first != "" && second != "" && first != second
}

// HasEntry reports whether a failure can be listed without hiding other bugs: it has a crash site, a log line, a
// file or a confirmed cause, and its suspect has had a control. A crash in a first start or in an image is the only
// fault of its cluster.
func HasEntry(f checker.Failure) bool {
	if f.NeedsNoFault {
		return f.Specific || !IsCrash(f)
	}
	return !needsControl(f) &&
		(f.Specific || len(f.Suspects) > 0 && (f.Suspects[0].Confirmed || f.Checker == checker.NameCrashPoints))
}

// Entries returns the entries of [Offer] as lines of TOML.
func Entries(failures []checker.Failure) []string { return Format(Offer(failures)) }

// Offer returns the entries that list the unknown failures as known, as far as [HasEntry] allows. Each group of
// [Distinguish] has one entry, and one for each other signature that its cause led to. No entry repeats another. A
// failure that also occurred in the control has no causes.
func Offer(failures []checker.Failure) (all []checker.KnownFailure) {
	for _, group := range Distinguish(failures) {
		first := len(all)
		for _, i := range group {
			f := failures[i]
			if f.Known != "" || !HasEntry(f) {
				continue
			}
			for _, v := range append([]checker.Variant{identityOf(f)}, f.Variants...) {
				k := checker.KnownFailure{Signature: v.Signature, Mechanism: v.Mechanism, Strict: true, Link: placeholderLink}
				needsFault := !v.NeedsNoFault && !(f.NeedsNoFault && v.Signature == f.Signature)
				if needsFault {
					k.Causes, k.Log = []string{v.Cause}, f.LogPattern
				}
				if k.Log == "" && v.Signature == f.Signature {
					k.Log = patternOfErrorCode(f)
				}
				if (!needsFault || v.Cause == f.Cause) && !strings.HasSuffix(v.Signature, unclassified) {
					all = withEntry(all, first, k)
				}
			}
		}
	}
	return all
}

// withEntry adds an entry with at most one cause, unless another covers it. The entries of its group begin at first.
func withEntry(all []checker.KnownFailure, first int, k checker.KnownFailure) []checker.KnownFailure {
	for i, other := range all {
		switch {
		case other.Signature != k.Signature || other.Log != k.Log || other.Mechanism != k.Mechanism:
		case other.Causes == nil || k.Causes == nil:
			all[i].Causes = nil
			return all
		case slices.Contains(other.Causes, k.Causes[0]):
			return all
		case i >= first:
			all[i].Causes = append(other.Causes, k.Causes...)
			return all
		}
	}
	return append(all, k)
}

// Warnings returns a sentence for each entry that is too broad, and for each cause that can never match.
func Warnings(known []checker.KnownFailure) (sentences []string) {
	for _, k := range known {
		k.Signature, k.Log = retyped(k.Signature), logPattern(k)
		warn := func(format string, arguments ...any) {
			sentences = append(sentences, "The known failure "+tomlString(k.Signature)+" "+fmt.Sprintf(format, arguments...))
		}
		anyCause := len(k.Causes) == 0 || slices.ContainsFunc(k.Causes, func(c string) bool { return retyped(c) == "..." })
		_, detail, _ := strings.Cut(k.Signature, ": ")
		vague := detail == "" || strings.HasSuffix(detail, "...") && len(strings.Fields(detail)) < 4
		switch {
		case k.Strict && isOnlyFormer(k.Signature):
			warn("can never match, because its signature is from an earlier release: remove strict, or copy a new entry.")
		case k.Log != "" && matchesAnyLine(k.Log):
			warn("is too broad, because its log matches unrelated lines: quote a message or the name of a file.")
		case k.Log != "":
		case len(k.Causes) == 0 && placeless.MatchString(k.Signature):
			warn("can never match, because it names no place: add causes or log, or copy a new entry.")
		case anyCause && vague:
			warn("is too broad, and may hide other bugs: add causes or log.")
		case vague && strings.HasPrefix(k.Signature, "crash: ") && len(strings.Fields(detail)) < 2:
			warn("is too broad to tell one crash from another: make it longer, or add log.")
		case strings.HasPrefix(k.Signature, lostWrite) && slices.ContainsFunc(k.Causes, func(cause string) bool {
			return covers(cause, PowerLoss) || covers(cause, Kill)
		}):
			warn("is too broad to tell one loss in a crash from another: add log, such as the name of the file.")
		}
		for _, cause := range k.Causes {
			if !canBeCause(retyped(cause)) {
				warn("can never match with the cause %s. A cause is the effect of a fault, such as %q or %q.", tomlString(cause),
					PowerLoss, Partition)
			}
		}
	}
	return sentences
}

// LooseMatches returns a sentence for each known crash that an entry covers only by its alias or former
// signature. That may name another error, such as a message that the process had logged earlier.
func LooseMatches(failures []checker.Failure, known []checker.KnownFailure) (sentences []string) {
	sentences = aliasMatches(failures, known)
	for _, f := range failures {
		if f.Known == "" || !IsCrash(f) {
			continue
		}
		for _, v := range append([]checker.Variant{identityOf(f)}, f.Variants...) {
			listed := slices.ContainsFunc(known, func(k checker.KnownFailure) bool { return coversSignature(k, v) })
			text := fmt.Sprintf("The known failure %s covers %s only by its former signature, %s. If these are different "+
				"bugs, add strict = true to the entry.", f.Known, tomlString(v.Signature), tomlString(v.FormerSignature))
			if !listed && !slices.Contains(sentences, text) {
				sentences = append(sentences, text)
			}
		}
	}
	return sentences
}

// aliasMatches returns a sentence for each entry that covers failures by their alias. It does so even for a single
// signature, because the next run may show another.
func aliasMatches(failures []checker.Failure, known []checker.KnownFailure) (sentences []string) {
	for _, k := range known {
		var covered []string
		for _, f := range failures {
			for _, v := range append([]checker.Variant{identityOf(f)}, f.Variants...) {
				if f.Known == k.Link && coversSignature(k, v) && !covers(k.Signature, v.Signature) {
					covered = append(covered, tomlString(v.Signature))
				}
			}
		}
		slices.Sort(covered)
		if covered = slices.Compact(covered); len(covered) == 1 {
			sentences = append(sentences, fmt.Sprintf("The known failure %s has an older signature, which other bugs may "+
				"share. Replace it with %s.", k.Link, covered[0]))
		} else if len(covered) > 1 {
			sentences = append(sentences, fmt.Sprintf("The known failure %s covers %d signatures, which may be different "+
				"bugs: %s. List each one separately.", k.Link, len(covered), strings.Join(covered, ", ")))
		}
	}
	return sentences
}

// isOnlyFormer reports whether a signature ends in a circumstance that signatures no longer have.
func isOnlyFormer(signature string) bool {
	return !strings.Contains(signature, ": ") && slices.ContainsFunc(circumstances, func(c string) bool {
		return c != afterFirstStart && strings.HasSuffix(signature, c)
	})
}

// matchesAnyLine reports whether a pattern matches a line that says nothing about a failure.
func matchesAnyLine(pattern string) bool {
	matches, _ := regexp.MatchString(pattern, "The quick brown fox jumps over 10 lazy dogs.") // Validate reports errors
	return matches
}

// canBeCause reports whether some failure may have a cause. An unknown word may be the name of a custom fault.
func canBeCause(cause string) bool {
	effects := []string{NoFault, PowerLoss, Kill, Shutdown, Pause, Partition, DegradedNetwork, stalledDisk, lateMessage,
		lostMessage, membershipChange, wrongClock}
	if first, second, two := strings.Cut(maintenancePrefix.ReplaceAllString(cause, anyMaintenance), ", then "); two {
		return canBeCause(first) && canBeCause(second)
	}
	if slices.Contains(effects, cause) || strings.HasSuffix(cause, "...") || strings.HasPrefix(cause, crashPoint+" ") ||
		strings.HasPrefix(cause, PowerLoss+" damaged ") {
		return true
	}
	if f, builtIn := catalogue.Find(cause); builtIn {
		byEffect := []string{nemesis.ClassProcess, nemesis.ClassNetwork, nemesis.ClassClock, nemesis.ClassMembership}
		return f.TearsWrites() || !slices.Contains(byEffect, f.Class) && !f.Stalls
	}
	return !strings.Contains(cause, " ") && !slices.Contains(effects, strings.ReplaceAll(strings.ToLower(cause), "-", " "))
}

// needsControl reports whether a failure has a suspect that no other run has tested. A minimization and the trial of a
// first start or an image have controls of their own.
func needsControl(f checker.Failure) bool {
	return len(f.Suspects) > 0 && !f.Controlled && !f.Suspects[0].Confirmed && f.Checker != checker.NameCrashPoints
}

// AwaitsControl reports whether a control can give a new failure an entry; see [HasEntry].
func AwaitsControl(f checker.Failure) bool {
	return f.Known == "" && needsControl(f) && (f.Specific || !IsCrash(f))
}
