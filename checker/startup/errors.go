package startup

import (
	"regexp"
	"strings"
	"time"
	"unicode"
)

// An Error sums up the error messages that differ only in their numbers.
type Error struct {
	Text  string        `json:"text"` // the first of them
	Count int           `json:"count"`
	First time.Duration `json:"first_ns"`
	Last  time.Duration `json:"last_ns"`
}

// A Tally counts error messages. Its zero value is empty.
type Tally struct {
	errors []Error
	index  map[string]int
	latest time.Duration
}

const (
	maxErrors = 1000            // distinct errors in a Tally; it ignores further ones
	recently  = 3 * time.Second // an error that has not recurred for this long is over
)

// Add counts a message that arrived at the given time.
func (t *Tally) Add(text string, at time.Duration) {
	key := withoutNumbers(text)
	i, known := t.index[key]
	if !known {
		if i = len(t.errors); i == maxErrors {
			return
		} else if i == 0 {
			t.index = map[string]int{}
		}
		t.index[key], t.errors = i, append(t.errors, Error{Text: text, First: at})
	}
	t.errors[i].Count++
	t.errors[i].Last, t.latest = at, at
}

func withoutNumbers(text string) string {
	return strings.Join(strings.FieldsFunc(text, unicode.IsDigit), "0")
}

// MostFrequent returns the most frequent error, or the zero Error if there is none.
func (t *Tally) MostFrequent() Error { return t.most(func(Error) bool { return true }) }

// fromFollower matches the refusals of a follower. They outnumber the leader's errors, and explain less.
var fromFollower = regexp.MustCompile(`(?i)not[ _]?(the |a )?leader|\bredirect to\b`)

// Main returns the most frequent of the errors that still occur. It prefers those that show a known mistake, and then
// those that are not a follower's refusal.
func (t *Tally) Main() Error {
	current := func(e Error) bool { return e.Last >= t.latest-recently }
	if e := t.most(func(e Error) bool { return current(e) && mistakeIn(e.Text) != nil }); e.Count > 0 {
		return e
	}
	if e := t.most(func(e Error) bool { return current(e) && !fromFollower.MatchString(e.Text) }); e.Count > 0 {
		return e
	}
	return t.most(current)
}

func (t *Tally) most(eligible func(Error) bool) (most Error) {
	for _, e := range t.errors {
		if e.Count > most.Count && eligible(e) {
			most = e
		}
	}
	return most
}
