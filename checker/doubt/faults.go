package doubt

// The doubts about injections, and about the work under them.
var (
	Unproven = define("unproven-injection", "an injection or one of its steps, such as a graceful stop",
		"Either the system hung or refused, or the fault does not work here.")
	RefusedFault = define("refused-fault", "the `begin` command of a custom fault that had worked before",
		"Either the system or the command is broken.")
	NoLongerInjected = define("no-longer-injected", "every attempt at a fault type toward the end of a soak",
		"Either the system refuses it for good, or its conditions no longer occur.")
	HealedEarly = define("healed-early", "no progress during a fault that left a quorum",
		"The fault was healed before the outage had reached its limit.")
	NoEffect = define("no-effect", "an operation type that never changed anything",
		"Each of its responses was valid.")
	DataElsewhere = define("data-elsewhere", "a power loss that could not reach the data",
		"No node had written to `{data}`, or one seems to keep data elsewhere.")
	AddedVolume = define("added-volume", "a failure that mentions a cross-device link, and outages",
		"coup had added a volume to the image, and a file cannot be renamed into or out of it.")
	RefusedRename = define("refused-rename", "a failure that mentions a cross-device link, and outages",
		"coup had mounted `{data}` and the copies of your files, and a rename cannot cross or move a mount.")
	RefusedMaintenance = define("refused-maintenance", "a maintenance operation that had worked before",
		"It was not repeated for as long as an outage may last, or another fault was active.")
	LostEffect = define("lost-effect", "a maintenance operation in `--faults` that no longer has a visible effect",
		"Its calls succeed, and it may have had nothing to do.")
	DroppedChange = define("dropped-change", "an acknowledged membership change that no listing showed",
		"The system may acknowledge a change before it is committed, or the client may ignore an error.")
	LaggingLearner = define("lagging-learner", "a learner that did not catch up within the outage limit, without a fault",
		"No learner had caught up before, and some systems send them nothing.")
	FailedRejoin = define("failed-rejoin", "a removed node that kept running, but did not rejoin with its data",
		"The system has no `removed_log`, and may refuse former members.")
	Resumed = define("resumed", "a harness error before a soak was resumed",
		"Whatever stopped the soak may have caused it.")
)
