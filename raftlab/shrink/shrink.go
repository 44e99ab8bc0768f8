package shrink

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"coup/internal/campaign/bisect"
	"coup/raftlab/scenario"
)

// Options configures Shrink. The zero value of each field selects its default.
type Options struct {
	Budget  time.Duration // wall-clock time limit; default one minute
	Workers int           // default 1
	Seed    uint64        // seed for the random changes
	// Sound, if not nil, replays lines on a build without the bug. A candidate is accepted only if it passes there.
	Sound func(lines []string) (scenario.Replayed, error)
	// Progress, if not nil, is called with the current phase and the number of lines remaining.
	Progress func(doing string, lines int)
}

// Shrunk is a minimized scenario.
type Shrunk struct {
	Lines  []string      `json:"lines"`
	Check  string        `json:"check"`  // the check that fails
	Text   string        `json:"text"`   // its message
	Before int           `json:"before"` // the original number of lines
	Drawn  bool          `json:"drawn"`  // random lines or another seed were used
	Trials int           `json:"trials"`
	Took   time.Duration `json:"took_ns"`
	Ended  bool          `json:"ended"` // minimization finished within the budget
}

var (
	// ErrNotSame is returned if replaying the lines does not fail the expected check.
	ErrNotSame = errors.New("it does not fail in the same way when played as a scenario")
	// ErrNoTime is returned if the budget runs out before the lines have been replayed once.
	ErrNoTime = errors.New("the time ran out before it could be played as a scenario")
)

// A shrinker holds the state of one minimization.
type shrinker struct {
	o        Options
	check    string
	gist     string // normalized failure message that must match, for the broad "node" check
	unhealed bool   // the failure occurs before the final healing
	lines    []string
	drawn    bool
	trials   atomic.Int64
	deadline time.Time
	asking   sync.Mutex // serializes calls to Options.Sound
	draws    *rand.Rand
}

// Shrink minimizes scenario lines that fail the given check.
func Shrink(lines []string, check string, o Options) (Shrunk, error) {
	began := time.Now()
	if o.Budget <= 0 {
		o.Budget = time.Minute
	}
	o.Workers = max(1, o.Workers)
	end := began.Add(o.Budget)
	s := &shrinker{o: o, check: check, deadline: end, draws: rand.New(rand.NewPCG(o.Seed, 0x73687269))}
	text, err := s.begin(lines)
	for other := uint64(1); errors.Is(err, ErrNotSame) && other <= otherSeeds && time.Since(began) < o.Budget/4; other++ {
		s.drawn = true
		text, err = s.begin(reseed(lines, other))
	}
	if err != nil {
		return Shrunk{}, err
	}
	s.deadline = end.Add(-o.Budget / 10)
	ended := s.run()
	s.deadline = end
	s.polish()
	if r := s.replay(s.lines); r.Check == check {
		text = r.Text
	}
	return Shrunk{
		Lines: s.lines, Check: check, Text: text, Before: len(lines), Drawn: s.drawn,
		Trials: int(s.trials.Load()), Took: time.Since(began), Ended: ended,
	}, nil
}

// otherSeeds is the number of alternative seeds to try if the replay does not reproduce the failure. A replay's random
// choices, such as which bit flips, differ from those of the original run.
const otherSeeds = 100

var seeded = regexp.MustCompile(`seed \d+`)

// reseed returns lines with a different seed in the cluster statement.
func reseed(lines []string, seed uint64) []string {
	return append([]string{seeded.ReplaceAllString(lines[0], fmt.Sprintf("seed %d", seed))}, lines[1:]...)
}

// begin replays all lines and keeps those that were executed up to the failure. It returns the failure message.
func (s *shrinker) begin(lines []string) (text string, err error) {
	s.unhealed, s.gist = false, ""
	r := s.replay(lines)
	if r.Check == "" && !s.more() {
		return "", ErrNoTime
	}
	if r.Check != s.check {
		said := "nothing fails"
		if r.Check != "" {
			said = fmt.Sprintf("%s fails: %s", r.Check, r.Text)
		}
		return "", fmt.Errorf("%w: expected %s to fail, but %s", ErrNotSame, s.check, said)
	}
	s.unhealed = !r.Healed
	if s.check == "node" {
		s.gist = gist(r.Text)
	}
	kept, fails := s.test(played(lines, r.Played))
	switch {
	case !fails && !s.more():
		return "", ErrNoTime
	case !fails:
		return "", fmt.Errorf("%w: without the lines that cannot be played, or on the program without the bug", ErrNotSame)
	}
	s.lines = kept
	return r.Text, nil
}

// replay replays lines. If the deadline passes first, the result has no failure.
func (s *shrinker) replay(lines []string) scenario.Replayed {
	return scenario.Replay(lines, scenario.Options{Unhealed: s.unhealed, Stop: func() bool { return !s.more() }})
}

var particulars = regexp.MustCompile(`raft-\d+|\d+|0x[0-9a-f]+|"[^"]*"`)

// gist removes node names, numbers and quoted strings from a message, since they vary between runs.
func gist(text string) string { return particulars.ReplaceAllString(text, "_") }

func (s *shrinker) more() bool { return time.Now().Before(s.deadline) }

// test reports whether lines fail in the same way, and returns the lines that were executed up to the failure.
func (s *shrinker) test(lines []string) ([]string, bool) {
	for range 3 {
		s.trials.Add(1)
		r := s.replay(lines)
		if r.Check != s.check || s.gist != "" && gist(r.Text) != s.gist || s.unhealed == r.Healed {
			return nil, false
		}
		if !slices.Contains(r.Played, false) {
			return lines, s.sound(lines)
		}
		lines = played(lines, r.Played)
	}
	return nil, false
}

func played(lines []string, which []bool) (kept []string) {
	for i, line := range lines {
		if which[i] {
			kept = append(kept, line)
		}
	}
	return kept
}

// sound reports whether lines pass on the build without the bug, if there is one.
func (s *shrinker) sound(lines []string) bool {
	if s.o.Sound == nil {
		return true
	}
	s.asking.Lock()
	defer s.asking.Unlock()
	r, err := s.o.Sound(lines)
	return err == nil && r.Check == ""
}

// accept adopts the first candidate that fails in the same way, and reports whether there was one.
func (s *shrinker) accept(candidates [][]string) bool {
	for len(candidates) > 0 && s.more() {
		n := min(s.o.Workers, len(candidates))
		if i, kept := bisect.First(candidates[:n], s.test); i >= 0 {
			s.lines = kept
			return true
		}
		candidates = candidates[n:]
	}
	return false
}

func (s *shrinker) reportProgress(doing string) {
	if s.o.Progress != nil {
		s.o.Progress(doing, len(s.lines))
	}
}

// run applies all transformations until none makes progress. It reports whether it finished before the deadline.
func (s *shrinker) run() (ended bool) {
	s.reportProgress("begin")
	for s.more() {
		before := strings.Join(s.lines, "\n")
		s.cut()
		s.rewrite()
		if strings.Join(s.lines, "\n") != before {
			continue
		}
		if s.settings(); strings.Join(s.lines, "\n") != before {
			continue
		}
		if !s.draw() {
			break
		}
	}
	return s.more()
}

// first reports whether a line is the cluster statement, which must never be removed.
func first(line string) bool { return strings.HasPrefix(line, "cluster of ") }

// cut removes lines and nodes until that makes no more progress.
func (s *shrinker) cut() {
	for {
		before := len(s.lines)
		s.ticks()
		s.coarsely()
		s.kinds()
		s.reportProgress("by kind")
		s.lines = bisect.Reduce(s.lines, s.o.Workers, first, s.more, s.tidy, s.test)
		s.reportProgress("line by line")
		s.fewerTicks()
		s.pairs()
		s.smallerCluster()
		s.reportProgress("fewer nodes")
		if len(s.lines) == before || !s.more() {
			return
		}
	}
}

// manyLines is the length above which a single replay is expensive.
const manyLines = 200

// coarsely removes large ranges of lines from a long scenario.
func (s *shrinker) coarsely() {
	for part := 2; part <= 32 && len(s.lines) > manyLines && s.more(); part *= 2 {
		s.lines = bisect.LeaveOut(s.lines, len(s.lines)/part, s.o.Workers, first, s.more, s.test)
		s.ticks()
		s.reportProgress("removing large parts")
	}
}

// tidy merges tick lines between rounds of bisect.Reduce.
func (s *shrinker) tidy(lines []string) []string {
	s.lines = lines
	s.ticks()
	s.reportProgress("line by line")
	return s.lines
}

// kinds tries to remove all lines of one kind at once, starting with the most common kind.
func (s *shrinker) kinds() {
	many := map[string]int{}
	for _, line := range s.lines {
		for _, k := range kindsOf(line) {
			many[k]++
		}
	}
	var kinds []string
	for k, n := range many {
		if n > 1 && n > len(s.lines)/manyLines {
			kinds = append(kinds, k)
		}
	}
	slices.SortFunc(kinds, func(a, b string) int {
		if many[a] != many[b] {
			return many[b] - many[a]
		}
		return strings.Compare(a, b)
	})
	for at := 0; at < len(kinds) && s.more(); {
		n := min(s.o.Workers, len(kinds)-at)
		var candidates [][]string
		for _, k := range kinds[at : at+n] {
			candidates = append(candidates, slices.DeleteFunc(slices.Clone(s.lines), func(line string) bool {
				return !first(line) && slices.Contains(kindsOf(line), k)
			}))
		}
		i, kept := bisect.First(candidates, s.test)
		if i < 0 {
			at += n
			continue
		}
		s.lines = kept
		at += i + 1
	}
}

// kindsOf returns the kinds that a line belongs to, such as its verb, message type, link and nodes.
func kindsOf(line string) (kinds []string) {
	w := strings.Fields(line)
	if len(w) < 2 || first(line) {
		return nil
	}
	kinds = append(kinds, w[0])
	switch w[0] {
	case "hang", "flush":
		kinds = append(kinds, "disk "+w[len(w)-1], "hangs")
	case "pause", "resume":
		kinds = append(kinds, "pauses")
	case "crash", "start":
		kinds = append(kinds, "processes "+w[1])
	case "client":
		kinds = append(kinds, w[0]+" "+w[1])
		if len(w) > 2 {
			kinds = append(kinds, "client "+w[1]+" "+w[2])
		}
	case "deliver", "duplicate":
		for i, word := range w {
			if word == "from" && i+3 < len(w) && w[i-1] != "all" {
				kinds = append(kinds, w[i-1], "link "+w[i+1]+" "+w[i+3], w[i-1]+" "+w[i+1]+" "+w[i+3])
			}
		}
	}
	for _, n := range nodesOf(line) {
		kinds = append(kinds, fmt.Sprintf("node %d", n), fmt.Sprintf("%s %d", w[0], n))
	}
	return kinds
}

// pairs tries to remove two lines at once, since they may depend on each other. It runs only on short scenarios.
func (s *shrinker) pairs() {
	if len(s.lines) > 80 {
		return
	}
	for again := true; again && s.more(); {
		var candidates [][]string
		for i := 1; i < len(s.lines); i++ {
			for j := i + 1; j < len(s.lines); j++ {
				candidates = append(candidates, slices.Concat(s.lines[:i], s.lines[i+1:j], s.lines[j+1:]))
			}
		}
		again = s.accept(candidates)
	}
}
