package doubt

// The doubts about exits and log lines.
var (
	DamagedFiles = define("damaged-files", "a failed start, a logged crash or a report of damaged data",
		"A fault has modified files, declares no effect, or has failed a call, and no check after a power loss has "+
			"succeeded since.")
	RefusedWrites = define("refused-writes", "a segmentation fault or a `broken` message",
		"A fault was refusing the node's writes, and some programs stop in this way on purpose.")
	PermittedExit   = define("permitted-exit", "a crash", "A fault, such as a downgrade, allowed an exit with an error.")
	ErrorBeforeExit = define("error-before-exit", "a runtime error in the last 100 lines of a log",
		"An orderly exit with an excuse followed it.")
	DeadThread = define("dead-thread", "a thread that died of an uncaught error",
		"Its process went on, and may not need it.")
	ParentRestarts = define("parent-restarts", "a third restart of a server since the latest fault",
		"Its parent may have requested each one.")
	MachineResources = define("machine-resources", "an exit or a logged crash",
		"The machine killed the node or denied it a resource, and the node went on to serve.")
	ServedAgain = define("served-again", "an exit without a crash, during a fault or a start", "The node served again.")
	SpareExit   = define("spare-exit", "an exit of a node that a fault had added",
		"It had never served, so the way it was started may be wrong.")
	EndedEarly = define("no-time-to-restart", "an exit without a crash", "The run ended before the node could serve again.")
	WrongClock = define("wrong-clock", "an exit, or an abort of a child process",
		"The node's clock was wrong, but it gave another reason, or no `max_clock_offset` is declared.")
	UnseenSender = define("unseen-sender", "an abort of a child process that logged no reason",
		"Its parent may have sent the signal, which coup cannot see in containers or on nodes that it did not start.")
	FailedProbe = define("failed-probe", "a restart by the kubelet without a recent fault",
		"A busy machine can fail a probe too.")
	StartProbe = define("start-probe", "a crash of a child process before the server listens, also in its first start",
		"A start script may try a program that this machine cannot run.")
	CopiedProgram = define("copied-program", "a node of a soak that cannot start",
		"Its program had changed, so coup ran a copy, which may not work at another path.")
	LostLog    = define("lost-log", "a missing part of a log", "The system declares `broken` messages, and one may be in that part.")
	FirstStart = define("first-start", "a cluster that did not form in a repeated first start", "No node had been crashed.")
)
