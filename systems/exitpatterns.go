package systems

import (
	"slices"
	"strings"
)

// ExitPatterns are the strings that coup searches for in a node's log to find out why its process exited.
type ExitPatterns struct {
	// Broken matches a node that has detected an inconsistency in its own state. No fault may cause that.
	Broken []string
	// Crashed matches a bug that terminated the process, such as a panic.
	Crashed []string
	// Refused matches, case-insensitively, a resource that the operating system denied. If that caused the exit, the
	// system under test is not at fault. A match need not be the cause: many programs log a missing file at startup and
	// continue.
	Refused []string
	// Begins matches the first line that the process logs after each start. It is empty if there is no such line.
	Begins string
	// ReignOver is the exit status, such as "exit status 4", of a leader that exits because of
	// cluster.Options.MaxReign. It is empty if the system does not support that option.
	ReignOver string
}

// ExitPatternsOf returns the exit patterns of s. The Refused patterns are in lower case, so that they can be matched
// against log lines that were converted to lower case.
func ExitPatternsOf(s System) ExitPatterns {
	patterns := s.ExitPatterns()
	patterns.Refused = slices.Clone(patterns.Refused)
	for i, pattern := range patterns.Refused {
		patterns.Refused[i] = strings.ToLower(pattern)
	}
	return patterns
}

// CommonExitPatterns returns the patterns for crashes in common languages and for operating system errors.
func CommonExitPatterns() ExitPatterns {
	return ExitPatterns{
		Broken: []string{"WARNING: DATA RACE"},
		Crashed: []string{
			"panic: ", "fatal error: ", "SIGSEGV: ", "SIGBUS: ", "SIGILL: ", "SIGFPE: ", "SIGABRT: ", // Go
			"panicked at ",                       // Rust
			`Exception in thread "main"`,         // Java
			"has been detected by the Java Runt", // the JVM itself
			Traceback,                            // Python
			"Unhandled exception",                // .NET
			"terminate called ",                  // C++
			"ssertion failed", "Assertion `", "Sanitizer: ", "Segmentation fault", "(core dumped)", "PANIC: ",
		},
		Refused: []string{
			"no space left on device", "no such file or directory", "input/output error", "address already in use",
			"too many open files", "cannot allocate memory", "out of memory", "outofmemoryerror",
			"bad_alloc", "insufficient memory",
			"permission denied", "read-only file system",
			"modulenotfounderror", "importerror", "classnotfoundexception", "noclassdeffounderror", "cannot open shared object",
		},
	}
}

// Missing lists the Refused patterns that indicate an incomplete installation. If the system has already served
// requests, its installation is complete, and these patterns refer to its own files instead.
var Missing = []string{"no such file or directory", "permission denied", "modulenotfounderror", "importerror",
	"classnotfoundexception", "noclassdeffounderror", "cannot open shared object"}

// Traceback is the first line of a Python stack trace. The exception itself is on the last line.
const Traceback = "Traceback (most recent call last)"

// All returns the Broken, Refused and Crashed patterns.
func (s ExitPatterns) All() []string { return slices.Concat(s.Broken, s.Refused, s.Crashed) }
