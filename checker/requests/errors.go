package requests

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"coup/history"
	"coup/workload/wire"
)

// atRevision lists the operations that name a revision, which the store may not have.
var atRevision = []history.F{history.ReadAt, history.ReadAtAndWrite, history.Watch, history.WatchStream,
	history.Compact, history.Trim}

// Refused reports whether a request has neither succeeded nor got a result in the form of an error.
func Refused(op *history.Op) bool { return op.Outcome != history.OK && !hasResult(op) }

// hasResult reports whether the error of a request is a result that its operation can have.
func hasResult(op *history.Op) bool {
	is := func(prefix string) bool { return strings.HasPrefix(op.Error, prefix) }
	switch {
	case is(history.ErrorMismatch): // a client may build the operations of other objects on a cas
		return op.F == history.CAS || !op.F.OfRegister() && !IsInternal(op.Error)
	case is(history.ErrorCompacted), is(history.ErrorFuture):
		return slices.Contains(atRevision, op.F)
	}
	return is(history.ErrorLate) || is(history.ErrorImpossible) ||
		op.F == history.Acquire && strings.Contains(op.Error, history.ErrorHeld)
}

var mySQLInternal = wire.MySQL.Codes(func(c wire.Class) bool { return c == wire.Internal })

const (
	// statusLabel matches names such as "code", "StatusCode" and "http_status".
	statusLabel = `\b((http|grpc|status|response|error)_?)*(status|code)`
	// separator matches the text between a label and its value, also in JSON.
	separator = `[ :="'(]+`
)

// internalError matches how drivers print the errors that their protocols call internal.
var internalError = regexp.MustCompile(strings.Join([]string{
	`(?i:\binternal[ _-]?(server[ _-]?)?error)`,
	`\bXX00[012]\b`, // SQLSTATE
	`(\(|(?i:error) )(` + strings.Join(mySQLInternal, "|") + `)[), :]`,          // MySQL
	`(?i:(\bHTTP(/[\d.]+)?|\berror|` + statusLabel + `)` + separator + `500\b)`, // HTTP
	`^500(:|$| Server Error|, message=)`,
	`(?i:` + statusLabel + separator + `(Internal|Data_?Loss)\b)`, // gRPC
	`\b(INTERNAL|DATA_LOSS)\b|(?i:grpc[ _-]status)` + separator + `1[35]\b`,
}, "|"))

// damage matches the errors that report damaged data.
var damage = regexp.MustCompile(`(?i)\bcorrupt(ed|ion)?\b|Corrupt\w*(Exception|Error)|disk image is malformed|` +
	`(checksum|\bcrc(32c?)?)[ _-]?(mismatch|error|(check |verification )?fail|does not match)|` +
	`\b(bad|invalid|wrong|incorrect)[ _-](\w+ )?(checksum|crc)`)

// crashedHandler matches the runtime errors that a server has caught and passed on. It omits those that libraries raise
// on purpose, such as Node's "TypeError: fetch failed".
var crashedHandler = regexp.MustCompile(`\bpanic(:|ked)|(?i:\b(recovered|caught) (from )?(a )?panic)|runtime error:|` +
	`nil pointer dereference|(?i:index out of (range|bounds)|assertion .*failed)|AssertionError|` +
	`entry in nil map|interface conversion:|Option::unwrap|attempt to \w+ (with overflow|by zero)|` + // Go, Rust
	`\b(Attribute|Index|Name|UnboundLocal|ZeroDivision|Recursion|Reference|NoMethod|StackOverflow)Error\b|` +
	`\bKeyError(: |\()b?['"\d]|'NoneType' object |unsupported operand type|` + // Python
	`Cannot (read|set) propert(y|ies) |TypeError: .* is not (a function|iterable)|` + // JavaScript
	`(NullPointer|NullReference|IndexOutOfBounds|ClassCast|ConcurrentModification|Arithmetic)Exception`)

// runtimeErrorWords rule out most log lines much faster than crashedHandler does.
var runtimeErrorWords = []string{"Error", "Exception", "panic", "runtime error"}

// ReportsRuntimeError reports whether a log line has a runtime error, such as a null dereference.
func ReportsRuntimeError(line string) bool {
	hasWord := slices.ContainsFunc(runtimeErrorWords, func(word string) bool { return strings.Contains(line, word) })
	return hasWord && crashedHandler.MatchString(line)
}

var lostConnection = regexp.MustCompile(`\bEOF|(?i:\bclosed\b|connection ?(was )?(reset|lost|aborted)|broken ?pipe|` +
	`disconnected|hang up|end of (file|stream))|ECONNRESET|EPIPE`)

// LostConnection reports whether an error says that the server closed the connection instead of responding.
func LostConnection(text string) bool { return lostConnection.MatchString(text) }

var rateLimit = regexp.MustCompile(`(?i)too[ _-]?many[ _-]?requests|\brate[ _-]?limit|throttl(ed|ing)|\bslow ?down|` +
	`(\bHTTP|` + statusLabel + `)` + separator + `429\b`)

// RateLimit returns the part of an error that reports a rate limit, or "".
func RateLimit(text string) string { return rateLimit.FindString(text) }

var overload = regexp.MustCompile(`(?i)\b429\b|busy|overload|quota|limit|capacity|throughput|exhausted|too[ _-]?many|` +
	`\bshed|back[ _-]?(off|pressure)`)

// ReportsLoad reports whether an error may mean that a system protects itself from load. It matches more than
// [RateLimit], and is meant for errors that the system declares.
func ReportsLoad(text string) bool { return rateLimit.MatchString(text) || overload.MatchString(text) }

// IsInternal reports whether the text of an error shows that its protocol calls it internal, that data is damaged, or
// that the handler of the request has crashed.
func IsInternal(text string) bool {
	classified.Lock()
	defer classified.Unlock()
	internal, known := classified.internal[text]
	if known {
		return internal
	}
	if len(classified.internal) == maxClassified {
		clear(classified.internal)
	}
	internal = internalError.MatchString(text) || damage.MatchString(text) || crashedHandler.MatchString(text)
	classified.internal[text] = internal
	return internal
}

// classified holds recent results of IsInternal. A match takes up to a millisecond, and a run checks its whole record
// every few seconds.
var classified = struct {
	sync.Mutex
	internal map[string]bool
}{internal: map[string]bool{}}

const maxClassified = 4096

// OnlyReportsDamage reports whether an error is internal only because it says that data is damaged.
func OnlyReportsDamage(text string) bool {
	return damage.MatchString(text) && !internalError.MatchString(text) && !crashedHandler.MatchString(text)
}

// IsExpected reports whether an error contains one of the texts that a system declares.
func IsExpected(text string, declared []string) bool {
	return slices.ContainsFunc(declared, func(part string) bool { return part != "" && strings.Contains(text, part) })
}
