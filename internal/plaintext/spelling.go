package plaintext

import (
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// synonyms lists the other usual names of a choice, without case and separators.
var synonyms = map[string][]string{
	"strict-serializable": {"strongserializable", "strictserializability", "strongserializability",
		"strictlyserializable", "strictserialisable", "strict1sr", "externalconsistency"},
	"serializable":       {"serializability", "serialisable", "1sr"},
	"snapshot-isolation": {"snapshot", "si"},
	"repeatable-read":    {"repeatablereads"},
	"causal":             {"causalconsistency"},
	"none":               {"unordered"},
	"postgresql":         {"postgres", "pg", "pgsql"},
	"mariadb":            {"mysql"},
	"redis":              {"valkey", "resp"},
	"go":                 {"golang"},
	"python":             {"python3", "py"},
	"registers":          {"register"},
	"leader":             {"primary"},
	"follower":           {"replica", "standby", "secondary"},
}

// Canonical returns the name that a user means, whatever its letter case, spaces, hyphens and underscores, or by a
// usual synonym. If there is none, it returns typed unchanged, for the caller's error message.
func Canonical(typed string, names ...string) string {
	if slices.Contains(names, typed) {
		return typed
	}
	folded := fold(typed)
	i := slices.IndexFunc(names, func(name string) bool { return fold(name) == folded })
	if i < 0 {
		i = slices.IndexFunc(names, func(name string) bool { return slices.Contains(synonyms[name], folded) })
	}
	if i < 0 {
		return typed
	}
	return names[i]
}

// UsualName returns the name of the choice for which typed is a synonym, or else typed.
func UsualName(typed string) string { return Canonical(typed, slices.Sorted(maps.Keys(synonyms))...) }

func fold(name string) string {
	return strings.Map(func(r rune) rune {
		if r == '_' || unicode.Is(unicode.Pd, r) || IsSpace(r) {
			return -1
		}
		return unicode.ToLower(r)
	}, name)
}

// SingleSpaced removes the spaces and line breaks around a text, and leaves one plain space between its words.
func SingleSpaced(text string) string { return strings.Join(strings.FieldsFunc(text, IsSpace), " ") }

var (
	durationPart = regexp.MustCompile(`^([\d.]+) ?(\pL+)(?:,? (?:and )?)?`)
	units        = func() map[string]time.Duration {
		all := map[string]time.Duration{}
		for unit, names := range map[time.Duration]string{
			time.Microsecond: "us µs usec microsecond microseconds",
			time.Millisecond: "ms msec msecs millis millisecond milliseconds",
			time.Second:      "s sec secs second seconds",
			time.Minute:      "m min mins minute minutes",
			time.Hour:        "h hr hrs hour hours",
			24 * time.Hour:   "d day days",
		} {
			for name := range strings.FieldsSeq(names) {
				all[name] = unit
			}
		}
		return all
	}()
)

// ParseDuration is like [time.ParseDuration], but also accepts spaces, capitals, days and the usual words for units,
// as in "5 min" and "1 hour 30 minutes". A number without a unit or with a comma is ambiguous, and remains an error.
func ParseDuration(text string) (time.Duration, error) {
	total, invalid := time.ParseDuration(text)
	rest := strings.ToLower(SingleSpaced(text))
	if invalid == nil || rest == "" {
		return total, invalid
	}
	for rest != "" {
		m := durationPart.FindStringSubmatch(rest)
		if m == nil {
			return 0, invalid
		}
		count, err := strconv.ParseFloat(m[1], 64)
		part := math.Round(count * float64(units[m[2]]))
		if err != nil || units[m[2]] == 0 || part+float64(total) >= math.MaxInt64 {
			return 0, invalid
		}
		total, rest = total+time.Duration(part), rest[len(m[0]):]
	}
	return total, nil
}
