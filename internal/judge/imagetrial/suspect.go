package imagetrial

import (
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/doubt"
	"coup/checker/record"
	"coup/cluster/outside"
)

// An Outcome is what became of the confirmation of a problem that is not reported as a failure.
type Outcome string

// The outcomes.
const (
	Untried       Outcome = "untried"        // the search ended first
	InternalError Outcome = "internal-error" // the nodes recovered, but then returned one; it needs no confirmation
	Recovered     Outcome = "recovered"      // the whole cluster passed on the same images, alone
	Undecided     Outcome = "undecided"      // it failed, but in a way that the machine may have caused
	Reported      Outcome = "reported"       // another image has shown the same symptom, as a failure
	Replaced      Outcome = "replaced"       // the whole cluster showed another failure
	Inherited     Outcome = "inherited"      // a harmless image shows that the run's own failure had damaged the files
	NeedsPeers    Outcome = "needs-peers"    // a node that runs alone has the same symptom on a harmless image
	ControlFailed Outcome = "control-failed" // the system does not work on a harmless image
)

// Conditions are the facts that decide whether an unconfirmed problem counts.
type Conditions struct {
	Outcome Outcome `json:"outcome"`
	Passes  int     `json:"passes,omitempty"` // of the whole cluster, after this symptom
	// The ways in which the trial was less than a restart of the cluster.
	WithoutPeers bool `json:"without_peers,omitempty"`
	Impatient    bool `json:"impatient,omitempty"`   // it gave up before the time that the system has for a restart
	OldClients   bool `json:"old_clients,omitempty"` // they had set up the cluster of another image, but not this one
}

// A Suspect is a problem on a crash image that no confirmation has shown again.
type Suspect struct {
	Conditions
	Text string `json:"text"` // a sentence about the image and its problem, without the period
	// Outside lists the directories outside {data} in which writes were seen that may explain it.
	Outside []string `json:"outside,omitempty"`
}

// PassesToDismiss is how often the whole cluster must pass before a problem is put down to its trial.
const PassesToDismiss = 2

// Rule reports whether there is evidence that the suspect is no further bug, and returns the grounds as a clause.
func (s Suspect) Rule() (dismissed bool, why string) {
	const recovered = "the whole cluster recovered on such images"
	switch passed := s.Outcome == Recovered && s.Passes >= PassesToDismiss; {
	case s.Outcome == Reported:
		return true, "another image has shown this symptom, which is reported"
	case s.Outcome == Replaced:
		return s.WithoutPeers || s.Impatient, "the whole cluster failed in another way, which is reported"
	case s.Outcome == Inherited:
		return true, "the run's own failure had already damaged the files"
	case s.Outcome == ControlFailed && len(s.Outside) > 0:
		return true, outside.Describe(s.Outside) + ", which images lack"
	case s.Outcome == ControlFailed:
		return false, "the system does not even recover from a kill of all nodes, although coup saw no state outside " +
			"{data}. Test that with --faults kill-all, or omit images with crash-point=live"
	case passed && s.WithoutPeers:
		return true, "the node ran without its peers, and " + recovered
	case passed && s.Impatient:
		return true, "the trial did not wait as long as a restart may take, and " + recovered
	case passed && s.OldClients:
		return true, "its clients had set up an earlier cluster, and with new ones " + recovered
	case passed && len(s.Outside) > 0:
		return true, outside.Describe(s.Outside) + ", which concurrent trials share, and " + recovered
	case s.Outcome == Recovered:
		return false, "it did not recur, but nothing explains it"
	case s.Outcome == InternalError:
		return false, "the data was right, but no fault explains this internal error, and expected_errors lacks it"
	case s.Outcome == NeedsPeers:
		return s.WithoutPeers, "without its peers, the node has the same symptom on a harmless image"
	case s.Outcome == Undecided:
		return false, "the whole cluster failed too, but a stall or the machine may be the cause"
	}
	return false, "the search ended first"
}

// String returns the suspect and its ruling as sentences.
func (s Suspect) String() string {
	dismissed, why := s.Rule()
	if dismissed {
		return s.Text + ". It is ruled out: " + why + "."
	}
	return s.Text + ". It is unconfirmed: " + why + "."
}

// Doubts returns a reason for each suspect that is not dismissed.
func Doubts(suspects []Suspect) (reasons []record.Reason) {
	for _, s := range suspects {
		if dismissed, _ := s.Rule(); !dismissed {
			reasons = append(reasons, record.Reason{Verdict: record.Inconclusive, Checker: checker.NameCrashPoints,
				Text: s.String(), Doubt: doubt.UnconfirmedImage})
		}
	}
	return reasons
}

// ChangedAfter returns the directories whose files are from a later time than an image, and so may contradict it. Each
// trial has shared memory of its own.
func ChangedAfter(writes []outside.Write, instant time.Time) []string {
	return outside.Directories(writes, func(w outside.Write) bool {
		return w.Last.After(instant) && !strings.HasPrefix(w.Path, "/dev/shm/")
	})
}

// Vanished returns the directories that have lost a file which existed at the instant of an image.
func Vanished(writes []outside.Write, instant time.Time) []string {
	return ChangedAfter(slices.DeleteFunc(slices.Clone(writes), func(w outside.Write) bool {
		return !w.Gone || w.First.After(instant)
	}), instant)
}

// State returns the writes that may explain why nodes fail on an image that has lost nothing.
func State(writes []outside.Write) []outside.Write {
	return slices.DeleteFunc(slices.Clone(writes), func(w outside.Write) bool { return !w.IsState() })
}

// Contended returns the writes that may explain a problem that showed only beside other trials. A lock or a socket may
// stop a node, but cannot make it return wrong data.
func Contended(writes []outside.Write, wrongData bool) []outside.Write {
	return slices.DeleteFunc(slices.Clone(writes), func(w outside.Write) bool {
		return !w.IsContended() || wrongData && !w.IsState() && w.Use&outside.Scratch == 0
	})
}
