package report

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"coup/checker/growth"
	"coup/checker/record"
	"coup/history"
	"coup/internal/plaintext"
	"coup/internal/results/migrate"
	"coup/internal/results/rundir"
)

// A Course summarizes consecutive runs, such as the windows of a soak, on one time axis. It divides time into stretches
// of equal width, and doubles the width as needed, so that it stays small however long the runs last.
type Course struct {
	Width     time.Duration `json:"width_ns"`
	Stretches []stretch     `json:"stretches"`
	Growth    growth.Log    `json:"growth,omitzero"`
}

const (
	// shortest is the initial width of a stretch.
	shortest = time.Second
	// mostStretches is the maximum number of stretches. Beyond it, neighbors are merged in pairs.
	mostStretches = 240
)

// A stretch summarizes one interval of a Course.
type stretch struct {
	Ended endings `json:"counts"`
	Took  took    `json:"took,omitempty"`
	Exits int     `json:"leader_exits,omitempty"`
	// Held is how long each fault was active, and each node was in a state. It is indexed by the following constants, and
	// then by the name of the fault or node.
	Held [4]map[string]time.Duration `json:"held"`
}

const (
	active = iota
	leading
	silent
	restarting // silent after a planned exit
)

// fileCourse stores a soak's Course, which cannot be recomputed once the windows' records are removed.
const fileCourse = "course.json"

// fileDamagedCourse is the name under which a fileCourse that cannot be read is kept.
const fileDamagedCourse = "course.damaged.json"

// courseFile is the content of fileCourse.
type courseFile struct {
	Schema int `json:"schema"`
	Course
}

// Store writes the Course to the soak's directory.
func (c *Course) Store(dir string) error {
	return rundir.WriteJSON(filepath.Join(dir, fileCourse), courseFile{migrate.SoakCourse.Version, *c})
}

// LoadCourse reads the Course that Store wrote, which is empty if there is none. It sets a damaged file aside, since
// the windows can be checked without it; see [NoteDamagedCourse].
func LoadCourse(dir string) (Course, error) {
	path := filepath.Join(dir, fileCourse)
	text, err := plaintext.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return Course{}, nil
	}
	var c Course
	if err == nil {
		err = json.Unmarshal(text, migrate.SoakCourse.Into(&c))
	}
	if _, unknown := errors.AsType[*migrate.VersionError](err); unknown {
		return Course{}, fmt.Errorf("%s: %w", path, err)
	}
	if err != nil || c.Width < shortest && len(c.Stretches) > 0 || len(c.Stretches) > mostStretches {
		return Course{}, os.Rename(path, filepath.Join(dir, fileDamagedCourse))
	}
	if c.Width < shortest { // nothing has been added
		c.Width = 0
	}
	return c, nil
}

// NoteDamagedCourse adds a warning to the scope of the soak in dir if it has lost measurements. scope may be nil.
func NoteDamagedCourse(dir string, scope *record.Scope) {
	if _, err := os.Stat(filepath.Join(dir, fileDamagedCourse)); err != nil || scope == nil {
		return
	}
	note := fmt.Sprintf("%s was damaged, and is now %s. The chart and the check for growth lack what it had measured.",
		fileCourse, fileDamagedCourse)
	scope.Note(note)
	record.Warn(scope, note)
}

// Add adds a run. at is the time on the Course's axis at which the run's clock was zero.
func (c *Course) Add(run record.Evidence, at time.Duration) {
	for _, op := range run.Ops {
		if final := run.Timeline.Final; final > 0 && op.Invoke >= final {
			continue // final reads are not rate limited, and would dwarf the rest
		}
		ended := op.Return
		if ended == history.Never {
			ended = op.Invoke
		}
		s := c.stretch(at + ended)
		if s.Ended.add(op); op.Outcome == history.OK {
			s.Took.add(bucketOf(op.Return-op.Invoke), 1)
		}
	}
	for _, i := range run.Incidents {
		if i.Exit != nil && i.Exit.Planned {
			c.stretch(max(0, at+i.At)).Exits++
		}
	}
	end := run.Timeline.End
	for _, f := range run.Faults {
		if f.Attempt == record.Installed {
			c.hold(f.Name, at+f.From, at+min(f.To, end), active)
		}
	}
	for _, node := range record.LeaderSpans(run.Observations) {
		from, to := at+node.From, at+min(node.To, end)
		switch {
		case node.Silent && exitedAsPlanned(run, node):
			c.hold(node.Node, from, to, restarting)
		case node.Silent:
			c.hold(node.Node, from, to, silent)
		case node.Leads > 0:
			c.hold(node.Node, from, to, leading)
		}
	}
}

// exitedAsPlanned reports whether a planned exit began a node's silence. Either may have been noticed first.
func exitedAsPlanned(run record.Evidence, silence record.LeaderSpan) bool {
	return slices.ContainsFunc(run.Incidents, func(i record.Incident) bool {
		return i.Exit != nil && i.Exit.Planned && i.Node == silence.Node && (i.At-silence.From).Abs() < time.Second
	})
}

// Truncate removes the stretches that begin at or after end. A stretch that spans end cannot be split, and is kept.
func (c *Course) Truncate(end time.Duration) {
	c.Growth.Truncate(end)
	for i := range c.Stretches {
		if time.Duration(i)*c.Width >= end {
			c.Stretches = c.Stretches[:i]
			return
		}
	}
}

// stretch returns the stretch that contains a time, and creates it if necessary.
func (c *Course) stretch(at time.Duration) *stretch {
	c.Width = cmp.Or(c.Width, shortest)
	for at/c.Width >= mostStretches {
		c.halve()
	}
	i := int(at / c.Width)
	for i >= len(c.Stretches) {
		c.Stretches = append(c.Stretches, stretch{})
	}
	return &c.Stretches[i]
}

// hold records that a fault or node was in the state what during a period.
func (c *Course) hold(name string, from, to time.Duration, what int) {
	if from >= to {
		return
	}
	c.stretch(to) // first, because creating it may change the width
	for from < to {
		next := min(to, (from/c.Width+1)*c.Width)
		c.stretch(from).hold(what, name, next-from)
		from = next
	}
}

func (s *stretch) hold(what int, name string, d time.Duration) {
	if s.Held[what] == nil {
		s.Held[what] = map[string]time.Duration{}
	}
	s.Held[what][name] += d
}

// halve merges the stretches in pairs, doubling their width.
func (c *Course) halve() {
	c.Width *= 2
	for i, s := range c.Stretches {
		if i%2 == 0 {
			c.Stretches[i/2] = s
			continue
		}
		sum := &c.Stretches[i/2]
		sum.Exits += s.Exits
		for how, n := range s.Ended {
			sum.Ended[how] += n
		}
		for bucket, n := range s.Took {
			sum.Took.add(bucket, n)
		}
		for what, all := range s.Held {
			for name, d := range all {
				sum.hold(what, name, d)
			}
		}
	}
	c.Stretches = c.Stretches[:(len(c.Stretches)+1)/2]
}

// bins returns the operation counts and latencies in the form that a timeline draws.
func (c *Course) bins(end time.Duration) []bin {
	bins := make([]bin, len(c.Stretches))
	for i, s := range c.Stretches {
		from := time.Duration(i) * c.Width
		bins[i] = bin{from: from, to: min(from+c.Width, end), ended: s.Ended, p50: s.Took.share(0.5), p99: s.Took.share(0.99)}
	}
	return bins
}

// took is a latency histogram with logarithmic buckets. Each bucket is about a twelfth larger than the previous one,
// and together they range from a microsecond to about 100 seconds.
type took map[int]int32

const (
	buckets   = 240
	perOctave = 9 // buckets per doubling of the latency
)

func bucketOf(d time.Duration) int {
	return min(int(perOctave*math.Log2(max(1, float64(d)/float64(time.Microsecond)))), buckets-1)
}

func (t *took) add(bucket int, n int32) {
	if *t == nil {
		*t = took{}
	}
	(*t)[bucket] += n
}

// share returns the latency at a quantile from 0 to 1, or 0 if the histogram is empty.
func (t took) share(share float64) time.Duration {
	all := 0
	for _, n := range t {
		all += int(n)
	}
	left := int(share * float64(all-1))
	for bucket := range buckets {
		if left -= int(t[bucket]); left < 0 {
			return time.Duration(math.Exp2((float64(bucket)+0.5)/perOctave) * float64(time.Microsecond))
		}
	}
	return 0
}
