package checker

import (
	"slices"
	"time"

	"coup/checker/record"
)

// A Failure is a group of reasons that appear to be symptoms of one bug. Only violations and outages form failures.
type Failure struct {
	Title string `json:"title"` // one line for people; it may name nodes and files
	// Signature identifies the symptom across runs. It does not depend on seeds, nodes, keys, times, addresses or
	// directories. Different bugs can have the same symptom; Cause may then tell them apart.
	Signature string `json:"signature"`
	// Anomaly is the signature without the circumstances, such as "after a crash in the first start".
	Anomaly string `json:"anomaly"`
	// Kind is the anomaly kind of the first symptom. It is empty if Signature is a former signature.
	Kind record.AnomalyKind `json:"kind,omitempty"`
	// Cause is the kind of fault that is suspected, such as "power loss" or "torn-write, then power loss". It is
	// "no fault" if there is no suspect.
	Cause string `json:"cause"`
	// FormerSignature and FormerCause are those that release 14945703 gave it. Known failures may list them instead.
	FormerSignature string `json:"former_signature,omitempty"`
	FormerCause     string `json:"former_cause,omitempty"`
	// Alias is the signature that release 0.7.0 gave it, if that differs. Even strict known failures may list it.
	Alias string `json:"alias,omitempty"`
	// CauseAlias is likewise the cause that release 0.8.0 gave it, which suspected some rounds as a whole.
	CauseAlias string `json:"cause_alias,omitempty"`
	// PriorCause is likewise the cause that release 0.10.0 gave it, which suspected some faults that came too late.
	PriorCause string `json:"prior_cause,omitempty"`
	// Mechanism says how the cluster failed in an outage, such as "elections fail". It is empty for other failures, and
	// if the nodes' roles do not show it.
	Mechanism string `json:"mechanism,omitempty"`
	// Transient is true if its first symptom missed a write that was seen again later.
	Transient bool `json:"transient,omitempty"`
	// Uncertain is true if the evidence does not single out a fault.
	Uncertain bool `json:"uncertain,omitempty"`
	// Specific is true if the signature, the cause and LogPattern tell it from other bugs, even without a rerun.
	Specific bool `json:"specific,omitempty"`
	// Controlled is true if a run without faults has been compared with it, and NeedsNoFault if that showed it too.
	Controlled   bool `json:"controlled,omitempty"`
	NeedsNoFault bool `json:"needs_no_fault,omitempty"`
	// LogPattern is a value for [KnownFailure.Log] that names its log line or file. It may be empty.
	LogPattern string `json:"log_pattern,omitempty"`

	Verdict  record.Verdict `json:"verdict"` // Violation or Unavailable
	Checker  string         `json:"checker"`
	Symptoms int            `json:"symptoms"` // the number of anomalies, including those that no reason lists
	// At is when the first symptom appeared, since the run began, or 0 if that is unknown.
	At    time.Duration `json:"at_ns,omitempty"`
	Nodes []string      `json:"nodes,omitempty"` // the nodes involved in the first symptom, the most affected one first
	// Moment is when the symptom that Title, Observed and Proof describe appeared, or 0 if that is unknown. For an
	// outage, it is the start.
	Moment time.Duration `json:"moment_ns,omitempty"`
	// Observed holds sentences on the nodes' roles, terms and logs at that moment.
	Observed []string `json:"observed,omitempty"`
	// Proof is the shortest evidence for the failure: a sentence, and then the operations or log lines that show it.
	Proof []string `json:"proof"`
	// Reasons are the indexes of the symptoms in [Report.Reasons]. The first is the source of Proof. It is empty if the
	// report only counts these symptoms.
	Reasons  []int     `json:"reasons,omitempty"`
	Suspects []Suspect `json:"suspects,omitempty"` // most likely first
	// PriorSuspect is the suspect behind PriorCause. It is kept because the log of a known failure may match it.
	PriorSuspect *Suspect `json:"prior_suspect,omitempty"`
	// Hint is the [record.Reason.Hint] of the first symptom that has one.
	Hint string `json:"hint,omitempty"`
	// Variants lists the other causes that symptoms of this failure had. Each may be another bug, so the failure is only
	// known if they are too.
	Variants []Variant `json:"variants,omitempty"`
	// Data lists copies of the nodes' data as it was before the failing start, relative to the run's directory.
	Data []string `json:"data,omitempty"`
	// Known is the link of the entry that lists this failure as known, or empty if there is none.
	Known string `json:"known,omitempty"`
	// In is the directory of the run that showed the failure, relative to the directory of a series of runs.
	In string `json:"in,omitempty"`
}

// A Variant is the signature and the cause by which a symptom is matched against known failures.
type Variant struct {
	Signature       string `json:"signature"`
	Cause           string `json:"cause"`
	FormerSignature string `json:"former_signature,omitempty"`
	FormerCause     string `json:"former_cause,omitempty"`
	Alias           string `json:"alias,omitempty"`
	CauseAlias      string `json:"cause_alias,omitempty"`
	PriorCause      string `json:"prior_cause,omitempty"`
	Mechanism       string `json:"mechanism,omitempty"`
	NeedsNoFault    bool   `json:"needs_no_fault,omitempty"`
}

// A Suspect is a fault that may have caused a failure. It is inferred from the record of the run, without a rerun.
type Suspect struct {
	ID    int           `json:"id"`    // as in faults.jsonl
	Fault string        `json:"fault"` // its name
	Cause string        `json:"cause"` // its effect, such as "power loss" or "partition"
	At    time.Duration `json:"at_ns"` // when its injection began
	Nodes []string      `json:"nodes,omitempty"`
	Text  string        `json:"text"` // what it did, in one sentence
	// Within is the fault of which it is one action; empty if it is a fault by itself.
	Within string `json:"within,omitempty"`
	// Action, if the fault has several actions, is a sentence on the one that the symptom followed, which began at
	// ActionAt. People are shown it in place of Text.
	Action   string        `json:"action,omitempty"`
	ActionAt time.Duration `json:"action_at_ns,omitempty"`
	// Effect is what the fault declared that it may do. It is zero if unknown.
	Effect record.Effect `json:"effect,omitzero"`
	// FirstStart is true if it hit the first start of the cluster.
	FirstStart bool `json:"first_start,omitempty"`
	// Repeat holds, for each crash point that may matter, a value of --faults that hits only that point. The last
	// hit comes first.
	Repeat []string `json:"repeat,omitempty"`
	// Points names the crash points of Repeat.
	Points []string `json:"points,omitempty"`
	// Log quotes lines that the nodes involved logged after the fault, and that no healthy node logged.
	Log []string `json:"log,omitempty"`
	// Latent is true if it may have done damage that only a later restart revealed.
	Latent bool `json:"latent,omitempty"`
	// Confirmed is true if a rerun has shown that this fault explains the failure.
	Confirmed bool `json:"confirmed,omitempty"`
}

// A KnownFailure is an entry in a list of failures that have already been reported.
type KnownFailure struct {
	// Signature must equal the failure's signature. If it ends in "...", it matches any with that prefix.
	Signature string `json:"signature" toml:"signature"`
	// Causes, unless empty, must include the failure's cause. A cause that ends in "..." matches any with that prefix.
	Causes []string `json:"causes,omitempty" toml:"causes"`
	// Mechanism, unless empty, must equal the failure's mechanism.
	Mechanism string `json:"mechanism,omitempty" toml:"mechanism"`
	// Log, unless empty, is a regular expression that must match a line of the proof, or the text or a log line of the
	// first suspect.
	Log  string `json:"log,omitempty" toml:"log"`
	Link string `json:"link" toml:"link"` // where the failure is reported or documented
	// Strict keeps the entry from matching a failure's former signature or cause, which may be the current ones of
	// another failure.
	Strict bool `json:"strict,omitempty" toml:"strict"`
}

// FindFailure returns the distinct failure with the given signature, or else with that alias or former signature.
func (r Report) FindFailure(signature string) (f Failure, found bool) {
	i := slices.IndexFunc(r.DistinctFailures, func(f Failure) bool { return f.Signature == signature })
	if i < 0 && signature != "" {
		i = slices.IndexFunc(r.DistinctFailures, func(f Failure) bool {
			return f.Alias == signature || f.FormerSignature == signature
		})
	}
	if i < 0 {
		return Failure{}, false
	}
	return r.DistinctFailures[i], true
}
