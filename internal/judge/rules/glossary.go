package rules

type term struct{ name, meaning string }

// glossary defines the general terms of verdicts, reports and the manual, in alphabetical order.
var glossary = []term{
	{"action", "One step of a fault, such as the kill of one node."},
	{"action log", "raftnode's record of each step that it takes."},
	{"anomaly", "The kind and facts of one violation or outage."},
	{"background fault", "A fault that a simulator causes at random throughout a run."},
	{"batch", "A list of different tests with one report."},
	{"build", "One version of the system under test, as the record of failures identifies it."},
	{"canary", "An invalid history that the checkers must reject before every verdict. In the benchmark, a " +
		"check that reports when a bug would have struck."},
	{"cell", "One test of a batch, as in a cell of a test matrix."},
	{"check first", "A mistake in your client or setup that would look like this failure."},
	{"client program", "A small program that sends coup's operations to your system."},
	{"combination", "Conditions that hold at once, such as a lagging node during an election."},
	{"configuration", "The settings that keep equal failures apart in the record, such as the guarantee."},
	{"confirmation", "A repetition of a failure without the condition that made it doubtful. If enough of them " +
		"pass, the failure is ruled out."},
	{"control", "A run without the suspected cause of a failure, usually without any fault."},
	{"counterexample", "The few operations or events that prove a violation."},
	{"coverage gap", "Something that a run should have tested but did not. It makes the run inconclusive."},
	{"crash image", "The data directory that a crash at one call would have left."},
	{"crash point", "A file operation or log line at which coup can cut a node's power."},
	{"data", "The directory with a node's files from before its failed start."},
	{"doubt", "A rule that makes a failure inconclusive, because the system may not be to blame."},
	{"effect", "What a fault declares that it may do to files, processes, the network and the quorum."},
	{"environment", "Where nodes run: in namespaces, containers, pods, remote machines or a simulator."},
	{"episode", "A fault, and those with which a strategy follows it up during the recovery."},
	{"excuse", "A period in which a node may exit, log a crash or not serve, for example while there is no " +
		"quorum."},
	{"failover", "The replacement of a leader or primary."},
	{"failpoint", "A hook in raftnode for suspending it or injecting a fault."},
	{"failure", "One problem that a run found. It includes all its symptoms, which may have signatures of " +
		"their own."},
	{"fault", "A disturbance that coup injects, such as a kill or a partition. Each use of it is an injection."},
	{"final reads", "The reads of every key after all faults are healed."},
	{"guarantee", "The consistency that a system declares, with the staleness and loss that it allows."},
	{"heal", "To undo a fault. A restart heals a kill."},
	{"health probe", "The requests with which coup checks that the cluster works, between faults and at the end."},
	{"history", "The record of all client operations, with their times and results."},
	{"incident", "A recorded exit, log line or missed deadline, before it is checked."},
	{"injected", "The faults that were proven to be active."},
	{"known failure", "A failure that matches an entry in `known_failures`."},
	{"leader-exit", "The planned exit of a leader in a soak, which the report lists among the faults."},
	{"logged", "Lines that the nodes involved logged only after the suspect."},
	{"maintenance", "An admin operation that a system declares, such as a compaction or a backup."},
	{"minimize", "To find the fewest faults that still cause a failure, as `coup bisect` does."},
	{"model-labelled", "Classified by a language model, and not confirmed by a person."},
	{"mutant", "raftnode or a checker with one bug patched in."},
	{"nemesis", "The component that injects faults."},
	{"next", "A suggested command: `repeat` runs the same settings again, `try` hits only the suspected crash " +
		"point, `moment` draws the violation, `rule` explains it, `share` writes a bug report, and `resume` " +
		"continues a soak."},
	{"not checked", "The checkers that had no data."},
	{"not tested", "The classes of faults that a run lacked. Faults of single connections do not count, nor do " +
		"membership changes without a proven effect."},
	{"outage limit", "How long requests may keep failing without an excuse: 20 s plus twice the `failover` time."},
	{"overtime", "The time beyond `--duration` in which coup may still inject untested faults."},
	{"Porcupine", "The linearizability checker with which coup cross-checks its own."},
	{"power loss", "A kill that also discards the data that the node has not synced."},
	{"process", "In a history, one client, which performs one operation at a time. Also a class of faults."},
	{"quiet", "The period between the last fault and the final reads."},
	{"record of failures", "The history of each failure: whether it is new, open, known, fixed or back, its " +
		"rate, its replays, and the builds on which it was first seen, last seen and last absent (last good)."},
	{"recovery", "The longest that clients waited during a fault until both a new read and a new write had " +
		"succeeded."},
	{"refused", "Requests that failed although no fault explains it."},
	{"replay", "A run that repeats the recorded faults of another."},
	{"report", "The HTML page of a test, which `coup report` opens."},
	{"reproducer", "The stored run of a failure, which later batches replay."},
	{"required fault", "A fault without which a run cannot pass."},
	{"revealed by", "The later restart at which the suspect's damage showed."},
	{"round", "A script of overlapping faults, which are healed together."},
	{"schedule", "The choice of which fault comes when. The default one adapts to the cluster."},
	{"scope", "The part of a verdict that lists what was tested, and what was not."},
	{"seed", "The number from which a run derives its random choices. It does not determine the timing of real " +
		"nodes."},
	{"shard", "The share of a batch or sweep that one machine runs."},
	{"signature", "The text that identifies a failure across runs."},
	{"skipped", "The faults that were selected but not injected."},
	{"soak", "One very long test of one cluster."},
	{"statements", "The forms of SQL statements that succeeded."},
	{"suspect", "The fault that probably caused a failure; others are less likely. Once `coup bisect` confirms " +
		"it, it is the cause."},
	{"sweep", "Many short runs, one per seed."},
	{"system file", "A TOML file that tells coup how to start the software under test."},
	{"test more", "The one step that would strengthen a pass most."},
	{"uncertain", "Several suspects are about as likely, or no fault is near the failure."},
	{"verdict", "The result of a test: pass, inconclusive, unavailable, harness error or violation."},
	{"window", "The period in which a fault is active. In a soak, a period whose history is checked " +
		"separately."},
	{"worker", "One of the clusters that a run tests at the same time, and its successors."},
	{"workload", "The operations that clients perform, and the model that they are checked against."},
}

// guarantees defines the terms of a declaration. Those that take a bound say what it limits.
var guarantees = []term{
	{"linearizable", "The default, which stands alone. A single copy of the data could have given every response."},
	{"stale-reads", "Writes are linearizable. A read returns the state at some earlier moment. With `=5s`, that is " +
		"at most 5 s before the read began."},
	{"monotonic-reads", "Reads may be stale, but each reflects all that earlier reads of its session reflected."},
	{"read-your-writes", "Reads may be stale, but each reflects the earlier writes of its session."},
	{"sticky", "A session ends when its client turns to another node or gets an error."},
	{"eventual", "Replicas accept writes independently, and converge after all faults are healed. With `=10s`, " +
		"they do so within 10 s after the cluster has settled."},
	{"failover-loss", "A failover may lose the latest writes. With `=2s`, it may lose at most 2 s of them."},
	{"unsynced-loss", "A power loss may lose the latest writes. With `=2s`, it may lose at most 2 s of them."},
}

// conditions defines what a combination can consist of, apart from maintenance.
var conditions = []term{
	{"lagging", "A node is partitioned, and has missed writes."},
	{"restarted", "A node has just restarted."},
	{"snapshotted", "A node has just made a snapshot."},
	{"mid-election", "The nodes have lost their leader, and have not elected another."},
	{"held-request", "A client has given up on a request that has yet to arrive."},
	{"reconfigured", "A member has just been removed."},
}

// otherForms maps further words of verdicts and reports to the terms that explain them.
var otherForms = map[string]string{
	"back":          "record of failures",
	"background":    "background fault",
	"bisect":        "minimize",
	"cause":         "suspect",
	"checked":       "scope",
	"combined":      "combination",
	"crash":         "processes",
	"dismissed":     "confirmation",
	"entries":       "known failure",
	"excused":       "excuse",
	"first seen":    "record of failures",
	"fixed":         "record of failures",
	"fixed by":      "record of failures",
	"follow up":     "episode",
	"gap":           "coverage gap",
	"harness error": "harness failure",
	"images":        "crash image",
	"includes":      "failure",
	"injection":     "fault",
	"known":         "known failure",
	"last good":     "record of failures",
	"last seen":     "record of failures",
	"less likely":   "suspect",
	"loss":          "guarantee",
	"moment":        "next",
	"never tested":  "not tested",
	"new":           "record of failures",
	"note":          "scope",
	"open":          "record of failures",
	"proof":         "counterexample",
	"rate":          "record of failures",
	"repeat":        "next",
	"replays":       "record of failures",
	"resume":        "next",
	"returned":      "record of failures",
	"rule":          "next",
	"ruled out":     "confirmation",
	"share":         "next",
	"staleness":     "guarantee",
	"strategy":      "episode",
	"symptom":       "failure",
	"try":           "next",
	"unconfirmed":   "confirmation",
	"warning":       "scope",
}
